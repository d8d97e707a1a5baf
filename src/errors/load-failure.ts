/** Code that cannot be loaded because an install or a build is replacing it. That is an outage, which may pass. */
import { PACKAGE_VERSION } from '../base/package-version.ts';
import { isSystemError } from '../base/system-error.ts';
import { isMillraceError, MillraceError } from './millrace-error.ts';
import { warn } from './warnings.ts';

const UNREAD_MODULE = /^Error: ENOENT: .*\.[cm]?js'$/;
const WARNINGS = { install: 'MILLRACE_FILES_MISSING', release: 'MILLRACE_RELEASE_CHANGED' } as const;
const warned = new Set<string>();

/** A file may also vanish after Node has found it. */
export function isMissingModule(error: unknown): boolean {
  return isSystemError(error, 'ERR_MODULE_NOT_FOUND', 'MODULE_NOT_FOUND') || UNREAD_MODULE.test(String(error));
}

export function isLoadFailure(error: unknown): boolean {
  return isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE') && Object.hasOwn(WARNINGS, String(error.details['reason']));
}

export function filesMissing(what: string, cause: unknown): MillraceError {
  const [problem] = String(cause).split('\n');
  const advice = 'if no install or build is under way, install again and restart the process';
  return outage('install', `${what}: ${problem}: ${advice}`, cause);
}

/** `other` names what belongs to another release. */
export function releaseChanged(what: string, other: string): MillraceError {
  const problem = `${other} is of another release or build than the running millrace ${PACKAGE_VERSION}`;
  return outage('release', `${what}: ${problem}: restart the process`);
}

/** Background work has no caller to tell, so the first of each kind is a warning too. */
function outage(reason: keyof typeof WARNINGS, message: string, cause?: unknown): MillraceError {
  if (!warned.has(reason)) warn(WARNINGS[reason], message);
  warned.add(reason);
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details: { reason }, cause });
}
