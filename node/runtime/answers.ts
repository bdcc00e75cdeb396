/**
 * Answers members' questions. A member may ask for megabytes of records, so they are looked up in slices of about a
 * thousand and encoded in pieces. The thread does other work in between. The member gets one answer.
 *
 * An answer stays in memory until the member has read it. So a member that leaves many unread is refused (ADR 43).
 */
import type { Clock, Logger } from '../ports.ts';
import { CodecError } from '../protocol/codec.ts';
import type { LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import { runToEnd, type CooperativeTask } from '../protocol/cooperative-task.ts';
import { listBytes, WRITTEN_MAX } from '../protocol/record-list.ts';
import type { VerifiedRecord } from '../protocol/state/record.ts';
import { encodingReply } from '../protocol/sync/codec.ts';
import { isPush, recordsOf, type SyncReply, type SyncRequest } from '../protocol/sync/messages.ts';
import type { Driver } from './driver.ts';
import { future, type Cost, type FairScheduler, type Task } from './fair-scheduler.ts';

/** Records looked up in one slice: 5 to 15 ms. */
const SLICE_RECORDS = 1_000;
/**
 * The weight of answering (see `Cost`). Measured: a write takes several turns of the event loop, so with 1 the clients
 * of a snapshot's donor waited up to 200 ms. Raising it slows snapshots from a busy node.
 */
const ANSWER_WEIGHT = 5;
/** A member is refused while more than this is unread: nine of the largest pages. */
const UNREAD_BYTES_MAX = 33_554_432;
/** An unread answer counts for this long, because a broken connection never confirms it. A guess. */
const UNREAD_MS = 15_000;
/** Smaller answers fit into a socket's buffer, and are not counted. */
const UNREAD_BYTES_MIN = 65_536;

/** What answering needs. */
export interface AnswersModules {
  readonly driver: Pick<Driver, 'dispatch' | 'expectAnswer'>;
  readonly scheduler: Pick<FairScheduler, 'submit'>;
  readonly clock: Pick<Clock, 'after'>;
  readonly logger: Pick<Logger, 'error'>;
}

/** A member's request of anti-entropy, with verified records. */
export interface Question {
  readonly peer: NodeId;
  readonly lung: LungName;
  readonly message: SyncRequest<VerifiedRecord>;
  /** whether the member still waits for the answer */
  readonly isAwaited: () => boolean;
  /** gets the bytes, or null to refuse; it calls back once the member has taken them */
  readonly answer: (bytes: Uint8Array | null, taken?: () => void) => void;
}

type Page = Extract<SyncReply, { readonly type: 'missing' }>;

/** Gets replies from the core, and encodes them for the lung. */
export class Answers {
  readonly #modules: AnswersModules;
  /** by member; none is 0 */
  readonly #unreadBytes = new Map<NodeId, number>();

  constructor(modules: AnswersModules) {
    this.#modules = modules;
  }

  /** Whether this member has left so much unread that its questions must be refused. */
  isBehind(peer: NodeId): boolean {
    return (this.#unreadBytes.get(peer) ?? 0) > UNREAD_BYTES_MAX;
  }

  /** Calls `question.answer` once. For a push it does so after the task, so that a member's pushes share a flush. */
  *answer(question: Question, cost: Cost): Task {
    cost.weight = ANSWER_WEIGHT;
    if (!isPush(question.message)) return yield* this.#send(question, yield* this.#find(question));
    this.#ask(question, (reply) => {
      if (reply === null || recordsOf(reply).length === 0) return runToEnd(this.#send(question, reply));
      this.#modules.scheduler.submit(question.peer, {
        lane: 'questions',
        bytes: listBytes(recordsOf(reply)),
        waitMsMax: Infinity,
        handle: () => this.#send(question, reply),
        drop: () => question.answer(null),
      });
    });
  }

  *#find(question: Question): Task<SyncReply | null> {
    const ask = (message: Question['message']): Task<SyncReply | null> =>
      future((done) => this.#ask({ ...question, message }, done));
    if (question.message.type !== 'delta') return yield* ask(question.message);
    let page: Page | null = null;
    for (let slice = question.message; ;) {
      const reply: SyncReply | null = yield* ask(slice);
      if (reply?.type !== 'missing') return page ?? reply;
      page = page === null ? reply : joined(page, reply);
      const bytesMax: number = slice.bytesMax - listBytes(reply.records);
      const isFull = bytesMax <= 0 || page.records.length + SLICE_RECORDS > WRITTEN_MAX;
      if (page.after === null || isFull || !question.isAwaited()) return page;
      slice = { ...slice, after: page.after, bytesMax, records: [] };
      yield;
    }
  }

  /** @param told called when the reply is safe to send, which may take a flush */
  #ask({ peer, lung, message }: Question, told: (reply: SyncReply | null) => void): void {
    const { driver } = this.#modules;
    const exchange = driver.expectAnswer(told);
    driver.dispatch({ type: 'request-received', peer, lung, exchange, message, recordsMax: SLICE_RECORDS });
  }

  *#send({ peer, isAwaited, answer }: Question, reply: SyncReply | null): CooperativeTask<void> {
    yield;
    const bytes = reply === null || !isAwaited() ? null : yield* this.#encoding(reply);
    if (bytes === null || bytes.length < UNREAD_BYTES_MIN) return answer(bytes);
    answer(bytes, this.#countUnread(peer, bytes.length));
  }

  /** @returns what to call when the member has read the answer */
  #countUnread(peer: NodeId, bytes: number): () => void {
    const add = (more: number): void => {
      const sum = (this.#unreadBytes.get(peer) ?? 0) + more;
      if (sum > 0) this.#unreadBytes.set(peer, sum);
      else this.#unreadBytes.delete(peer);
    };
    let isCounted = true;
    const release = (): void => {
      if (isCounted) add(-bytes);
      isCounted = false;
      cancel();
    };
    const cancel = this.#modules.clock.after(UNREAD_MS, release);
    add(bytes);
    return release;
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
