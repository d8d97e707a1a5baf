/** Wraps a coordinator in a proxy that passes every call on, and reports the slow ones. */
import { open } from 'millrace';
import { files } from './file-store.js';

export function reportSlowCalls(inner) {
  return new Proxy(inner, {
    get(target, name) {
      const member = target[name];
      if (typeof member !== 'function') return member;
      return async (...args) => {
        const start = performance.now();
        try {
          return await member.apply(target, args);
        } finally {
          if (performance.now() - start > 100) console.warn(`${String(name)} was slow`);
        }
      };
    },
  });
}

/** `database` is, for example, `postgres({ connectionString })`. */
export function openShared(database, root) {
  const coordinator = { open: async (times, use) => reportSlowCalls(await database.open(times, use)) };
  return open({ wal: false, objects: files(root), coordinator });
}
