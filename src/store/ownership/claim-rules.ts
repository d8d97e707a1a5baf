/** How owners and locations are compared. In doubt a location is the same one: what is not deleted is not lost. */
import { inspect } from 'node:util';
import { crypto } from '../../base/built-ins.ts';
import { agree, type Facts } from '../../base/facts.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE, S3_MODULE } from '../../object/own-modules.ts';
import { type Claim, generationOf, type Location } from './claim-format.ts';

/** Few, for the options of a custom store may hold a secret. */
const ADDRESS_DIGITS = 8;

export function locationOf(
  { module, options }: ObjectStoreDescriptor,
  identify: (path: string) => Facts,
  stamp: number,
): Location {
  const at = (facts: Facts, ...name: unknown[]): Location => {
    const text = inspect([module, ...name], { sorted: true, depth: Infinity });
    return { facts, address: crypto().createHash('sha256').update(text).digest('hex').slice(0, ADDRESS_DIGITS), stamp };
  };
  const { root, endpoint, bucket, prefix = '' } = options;
  if (module === DIRECTORY_MODULE) return at(identify(String(root)), root);
  if (module === S3_MODULE) return at({ bucket: String(bucket), prefix: String(prefix) }, endpoint);
  return at({}, options);
}

/** Whether the claim was made at another location, and came here with a copy of the objects. */
export function isFromElsewhere({ location }: Claim, here: Location): boolean {
  if (!agree(location.facts, here.facts)) return true;
  return location.address !== here.address && (here.stamp === 0 || location.stamp !== here.stamp);
}

/** Whether it also shows that the location is not the claimed one in a new guise: restored in place, or by an alias. */
export function isFromAnotherPlace({ location }: Claim, here: Location): boolean {
  const isRenamed = location.address !== here.address;
  if (!agree(location.facts, here.facts)) return isRenamed || 'bucket' in here.facts;
  return isRenamed && here.stamp !== 0 && location.stamp !== 0 && location.stamp !== here.stamp;
}

/** Of a claim from elsewhere: whether the directory and the location are on one volume at their paths of that time. */
export function isRestoredTogether({ location }: Claim, here: Location): boolean {
  return here.beside !== undefined && location.beside === here.beside && location.address === here.address;
}

/** A directory records a claim before it makes it, so only a snapshot or a clone can be behind. */
export function isBehind(recorded: Claim | undefined, { key }: Claim): boolean {
  return recorded?.key !== key && generationOf(recorded?.key) <= generationOf(key);
}

/** Whether a new claim of the same owner would say nothing more. */
export function isComplete(claim: Claim, owner: Facts, here: Location): boolean {
  const knows = (known: Facts, facts: Facts): boolean => Object.keys(facts).every((name) => name in known);
  if (claim.location.beside === undefined && here.beside !== undefined) return false;
  return knows(claim.owner, owner) && knows(claim.location.facts, here.facts) && claim.location.stamp === here.stamp;
}
