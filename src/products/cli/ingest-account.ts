/** Accounts for the lines that `ingest` did not store: those that it set aside, and those behind a failure. */
import { counted } from '../command/text.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { Warn } from '../../text/input-forms.ts';
import { type InputPosition, LineLedger } from '../lines/line-ledger.ts';
import type { RejectsFile } from './rejects-file.ts';

/** How much of the input is in the stream. */
export interface Stored {
  readonly records: number;
  /** `unknown`: an append failed, and may have left more. `void`: an atomic input was refused. */
  readonly rest: 'absent' | 'unknown' | 'void';
}

const REASONS_MAX = 10;

export class IngestAccount {
  readonly ledger: LineLedger;
  readonly rejects: RejectsFile | undefined;
  readonly noun: 'line' | 'row' | 'element';
  /** Gets the reasons for the first rejects. */
  onReason: Warn | undefined;
  /** Of a CSV input. The summary shows them, because nothing tells a title above a table of text from its header. */
  columns: readonly string[] = [];
  hasPipeEnded = false;

  constructor(noun: 'line' | 'row' | 'element', fromLine: number | undefined, rejects: RejectsFile | undefined) {
    this.noun = noun;
    this.rejects = rejects;
    let count = 0;
    this.ledger = new LineLedger(
      fromLine,
      rejects &&
        ((text, reason) => {
          const bytes = rejects.add(text, reason !== undefined);
          if (reason === undefined) return bytes;
          count += 1;
          if (count <= REASONS_MAX) this.onReason?.(`set aside ${reason.message}`);
          else if (count === REASONS_MAX + 1) this.onReason?.(`further ${noun}s are set aside without a note`);
          return bytes;
        }),
    );
  }

  useHeader(text: Buffer, names: readonly (string | undefined)[]): void {
    this.columns = names.filter((name) => name !== undefined);
    this.rejects?.useHeader(text);
  }

  /** The rejects that stand, because a resumed import will not meet them again. */
  rejectsOf({ records, rest }: Stored): Pick<InputPosition, 'rejected' | 'rejectedBytes'> {
    if (rest === 'void') return { rejected: 0, rejectedBytes: 0 };
    return this.ledger.positionAfter(rest === 'unknown' ? Infinity : records);
  }

  /** The failure, with what was stored and how to go on. */
  explained(failure: Error, { records, rest }: Stored): Error {
    if (!isMillraceError(failure)) return failure;
    const { ledger, noun } = this;
    const { line, rejected } = ledger.positionAfter(rest === 'void' ? Infinity : records);
    const stored = `${counted(records, noun)} ${records === 1 ? 'was' : 'were'} stored`;
    const isOfLine = 'line' in failure.details || 'record' in failure.details;
    const remedy = `mend the ${noun}${ledger.couldSetAside ? ' or add --rejects FILE' : ''}, and `;
    const amended = (advice: string, details: object = {}): Error =>
      new MillraceError(failure.code, `${failure.message}; ${advice}`, {
        details: { ...failure.details, ...details },
        cause: failure,
      });
    if (rest === 'unknown') {
      if (records === 0) return failure;
      const place = `${noun === 'row' ? 'line' : noun} ${line}`;
      return amended(
        `${stored} for certain, before ${place}: check the end of the stream, and resume with --from-line`,
      );
    }
    if (rest === 'void' || (records + rejected === 0 && ledger.fromLine === 1)) {
      return ledger.couldSetAside ? amended(`${stored}: ${remedy}run the command again`) : failure;
    }
    const input = 'compression' in failure.details ? 'an intact copy of the input' : 'the same input';
    const rerun = `run the command on ${input} with --from-line ${line}`;
    return amended(`${stored}: to resume, ${isOfLine ? remedy : ''}${rerun}`, {
      fromLine: line,
    });
  }
}
