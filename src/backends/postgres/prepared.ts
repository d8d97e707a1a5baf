/**
 * The statements that one connection has prepared. Planning those of a commit takes longer than running them. They are
 * prepared in SQL, so that several still travel as one message.
 */
import type { ClientBase } from 'pg';
import { systemRandom } from '../../base/random.ts';
import { literalOf } from './literals.ts';

interface Preparation {
  readonly text: string;
  /** Called when it has succeeded. */
  readonly use: () => void;
}

/** `undefined` for a connection on which nothing is prepared any more. */
const connections = new WeakMap<ClientBase, Prepared | undefined>();

export class Prepared {
  /** By text. */
  readonly #names = new Map<string, string>();

  /**
   * Notes which server process has answered. A pooler greets its clients with a number of its own, and may give each
   * transaction to another process: nothing is prepared there.
   */
  static note(client: ClientBase, pid: number | undefined): void {
    if (pid === undefined || pid !== (client as { readonly processID?: number }).processID)
      connections.set(client, undefined);
    else if (!connections.has(client)) connections.set(client, new Prepared());
  }

  static of(client: ClientBase): Prepared | undefined {
    return connections.get(client);
  }

  /** A name is used only once its preparation is known to have succeeded. */
  run(text: string, values: readonly unknown[]): { preparation: Preparation[]; execution: string } {
    const known = this.#names.get(text);
    const name = known ?? `millrace_${Buffer.from(systemRandom.bytes(8)).toString('hex')}`;
    const list = values.length === 0 ? '' : `(${values.map(literalOf).join(', ')})`;
    const use = (): void => void this.#names.set(text, name);
    return {
      preparation: known === undefined ? [{ text: `PREPARE ${name} AS ${text}`, use }] : [],
      execution: `EXECUTE ${name}${list}`,
    };
  }
}
