/** For tests that construct the store themselves, which needs the SDK loaded. */
import { loadSdk } from '../../../src/backends/s3/sdk.ts';

export { describeS3Store, S3ObjectStore } from '../../../src/backends/s3/s3-object-store.ts';

await loadSdk();
