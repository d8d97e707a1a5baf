/** Bugs of the fence, which stops a writer that has lost its directory. */
import { type PlantedBug, test } from '../bug.ts';

const FENCE = 'src/base/fence.ts';
const FILES = 'src/base/fenced-file-system.ts';
const OBJECTS = 'src/store/ownership/guarded-objects.ts';
const POOL = 'src/store/ownership/guarded-pool.ts';
const FENCING = 'store/ownership/fencing';
const GUARDS = 'store/ownership/guards';
const LEAVES_ALONE = 'a writer that has lost its directory changes nothing that its successor needs';
const ACKNOWLEDGED = 'nothing is acknowledged that the next writer will not find';

export const FENCING_BUGS: readonly PlantedBug[] = [
  {
    name: 'fence lifted when the lock comes back',
    file: FENCE,
    source: `    if (this.#failure !== undefined) throw this.#failure;\n    for (const [file`,
    replacement: `    for (const [file`,
    breaks: LEAVES_ALONE,
    caughtBy: test(FENCING, 'even after the lock has come back'),
  },
  {
    name: 'fence watches the lock alone',
    file: FENCE,
    source: `this.#compare(this.#watched);`,
    replacement: ``,
    breaks: ACKNOWLEDGED,
    caughtBy: test(FENCING, 'replace manifest: an idle writer with a WAL fails'),
  },
  {
    name: 'fence takes a copy of a file for the file',
    file: FENCE,
    source: `stat.isDirectory() ? 'directory' : \`inode \${stat.dev}:\${stat.ino}\``,
    replacement: `stat.isDirectory() ? 'directory' : \`inode \${stat.dev}\``,
    breaks: ACKNOWLEDGED,
    caughtBy: test(FENCING, 'changes nothing in what replaced manifest'),
  },
  {
    name: 'fence trusts its lease for longer than a successor waits',
    file: FENCE,
    source: `now - this.#checkedAt < FENCE_LEASE`,
    replacement: `now - this.#checkedAt < FENCE_INTERVAL`,
    breaks: ACKNOWLEDGED,
    caughtBy: test('base/fence', 'trusts a check of the lock'),
  },
  {
    name: 'fence lets a used directory of objects vanish',
    file: FENCE,
    source: `this.#objectsMayVanish = isEmpty || isMissing;`,
    replacement: `this.#objectsMayVanish = true;`,
    breaks: ACKNOWLEDGED,
    caughtBy: test('base/fence', 'only while it is empty'),
  },
  {
    name: 'fence lets work go on after close',
    file: FENCE,
    source: `this.#failure ??= new MillraceError('ERR_MILLRACE_CLOSED', 'the store was closed');`,
    replacement: ``,
    breaks: LEAVES_ALONE,
    caughtBy: test('base/fence', 'once it is closed'),
  },
  {
    name: 'fence not checked after a sync',
    file: FILES,
    source: `file.syncSync();\n      fence.checkLease();`,
    replacement: `fence.checkLease();\n      file.syncSync();`,
    breaks: ACKNOWLEDGED,
    caughtBy: test('base/fence', 'during syncSync'),
  },
  {
    name: 'fence not checked before a removal',
    file: FILES,
    source: `fence.check();\n    for (const path of paths)`,
    replacement: `for (const path of paths)`,
    breaks: LEAVES_ALONE,
    caughtBy: test(FENCING, 'a worker in the middle of an object'),
  },
  {
    name: 'fence not checked before outside objects are deleted',
    file: OBJECTS,
    source: `this.#checks.fence?.check();\n    return super.delete(`,
    replacement: `return super.delete(`,
    breaks: LEAVES_ALONE,
    caughtBy: test(FENCING, 'objects outside the directory are fenced too'),
  },
  {
    name: "fence skipped for a non-owner's own objects",
    file: OBJECTS,
    source: `this.#delete([...own], failed)`,
    replacement: `super.delete([...own], failed)`,
    breaks: LEAVES_ALONE,
    caughtBy: test(GUARDS, 'lost while the rights are looked up'),
  },
  {
    name: 'fence not given to outside objects',
    file: 'src/store/open/open-objects.ts',
    source: `{ fence: parts.directory?.lock?.fence, rights: guard }`,
    replacement: `{ rights: guard }`,
    breaks: LEAVES_ALONE,
    caughtBy: test(GUARDS, 'has lost its lock sweeps nothing'),
  },
  {
    name: 'fence not handed to a flush',
    file: POOL,
    source: `pool.flush({ ...job, objects }, brief)`,
    replacement: `pool.flush(job, brief)`,
    breaks: LEAVES_ALONE,
    caughtBy: test(FENCING, 'a pool worker checks the directory'),
  },
  {
    name: 'fence not handed to a rewrite',
    file: POOL,
    source: `pool.rewrite({ ...job, objects })`,
    replacement: `pool.rewrite(job)`,
    breaks: LEAVES_ALONE,
    caughtBy: test(GUARDS, 'a rewrite is fenced'),
  },
  {
    name: 'fence asked after the claim',
    file: POOL,
    source: `const objects = fenced?.() ?? job.objects;\n      if (guard !== undefined) await guard.beforeJob(brief);`,
    replacement: `if (guard !== undefined) await guard.beforeJob(brief);
      const objects = fenced?.() ?? job.objects;`,
    breaks: 'an empty directory of objects may be pruned',
    caughtBy: test(FENCING, 'outside objects with a WAL: their directory may be pruned'),
  },
];
