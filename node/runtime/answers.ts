/**
 * Answers members' questions. A member may ask for megabytes of records, so they are looked up in slices of about a
 * thousand and encoded in pieces. The thread does other work in between. The member gets one answer.
 *
 * The member owes the cost of an answer until it has read the answer (turns.ts).
 */
import type { Logger } from '../ports.ts';
import { CodecError } from '../protocol/codec.ts';
import type { LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { CooperativeTask } from '../protocol/cooperative-task.ts';
import { listBytes, WRITTEN_MAX } from '../protocol/record-list.ts';
import type { VerifiedRecord } from '../protocol/state/record.ts';
import { encodingReply } from '../protocol/sync/codec.ts';
import type { SyncReply, SyncRequest } from '../protocol/sync/messages.ts';
import type { Driver } from './driver.ts';
import type { Bill, Turns } from './turns.ts';

/** Records looked up in one slice: 5 to 15 ms. */
const SLICE_RECORDS = 1_000;

export interface AnswersModules {
  readonly driver: Pick<Driver, 'dispatch' | 'expectAnswer'>;
  readonly turns: Pick<Turns, 'inPieces' | 'soon' | 'taken'>;
  readonly logger: Pick<Logger, 'error'>;
}

export interface Question {
  readonly peer: NodeId;
  readonly lung: LungName;
  readonly message: SyncRequest<VerifiedRecord>;
  /** whether the member still waits for the answer */
  readonly isAwaited: () => boolean;
}

type Page = Extract<SyncReply, { readonly type: 'missing' }>;

export class Answers {
  readonly #modules: AnswersModules;

  constructor(modules: AnswersModules) {
    this.#modules = modules;
  }

  /** @param tell gets the bytes, or null to refuse; it calls back once the member has taken them */
  answer(question: Question, tell: (bytes: Uint8Array | null, taken?: () => void) => void): void {
    const { turns } = this.#modules;
    const { peer } = question;
    const bill = { ms: 0 };
    this.#find(question, bill, (reply) => {
      if (reply === null || !question.isAwaited()) return tell(null);
      turns.inPieces(
        peer,
        this.#encoding(reply),
        (bytes) => tell(bytes, () => turns.taken(peer, bill)),
        bill,
      );
    });
  }

  #find(question: Question, bill: Bill, found: (reply: SyncReply | null) => void): void {
    const { message } = question;
    if (message.type !== 'delta') return this.#ask(question, bill, found);
    let page: Page | null = null;
    let bytesLeft = message.bytesMax;
    const more = (slice: SyncRequest<VerifiedRecord>): void =>
      this.#ask({ ...question, message: slice }, bill, (reply) => {
        if (reply?.type !== 'missing') return found(page ?? reply);
        page = page === null ? reply : joined(page, reply);
        const { after, records } = page;
        bytesLeft -= listBytes(reply.records);
        const isFull = bytesLeft <= 0 || records.length + SLICE_RECORDS > WRITTEN_MAX;
        if (after === null || isFull || !question.isAwaited()) return found(page);
        more({ ...message, after, bytesMax: bytesLeft, records: [] });
      });
    more(message);
  }

  #ask({ peer, lung, message }: Question, bill: Bill, told: (reply: SyncReply | null) => void): void {
    const { driver, turns } = this.#modules;
    const exchange = driver.expectAnswer(told);
    const asked = { type: 'asked', peer, lung, exchange, message, recordsMax: SLICE_RECORDS } as const;
    turns.soon(peer, () => driver.dispatch(asked), bill);
  }

  /** @returns null when no lung could carry the answer */
  *#encoding(reply: SyncReply): CooperativeTask<Uint8Array | null> {
    try {
      return yield* encodingReply(reply);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#modules.logger.error('an answer was not sent because it cannot be encoded', {
        reason: error.reason,
      });
      return null;
    }
  }
}

/**
 * Joins two slices into one page. The page keeps the version vector of the first slice. Later changes belong to the
 * next page, like changes between two pages.
 */
function joined(page: Page, next: Page): Page {
  const vector = next.vector.size === 0 ? next.vector : page.vector;
  return { ...next, vector, records: [...page.records, ...next.records] };
}
