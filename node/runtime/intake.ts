/**
 * Turns what a lung delivers into inputs of the core: decodes it, has every signature verified, and refuses the rest.
 * Messages with records wait in their sender's inbox (fair-scheduler.ts).
 */
import type { LungEvent, LungSink } from '../ports.ts';
import type { Input } from '../protocol/inputs-effects.ts';
import { CodecError } from '../protocol/codec.ts';
import type { LungName } from '../protocol/events.ts';
import {
  ACKNOWLEDGEMENT_BYTES_MAX,
  decodeAcknowledgement,
  decodeRelayed,
  decodingBatch,
} from '../protocol/gossip/batch.ts';
import type { NodeId } from '../protocol/ids.ts';
import { runToEnd, type CooperativeTask } from '../protocol/cooperative-task.ts';
import type { VerifiedRecord } from '../protocol/state/record.ts';
import { decodingReply, decodingRequest, versionRefusal } from '../protocol/sync/codec.ts';
import { isPush, recordsOf } from '../protocol/sync/messages.ts';
import { Answers, type AnswersModules } from './answers.ts';
import type { Driver } from './driver.ts';
import type { Cost, FairScheduler, Task } from './fair-scheduler.ts';
import { Verification, type VerificationModules, type VerificationOptions } from './verification.ts';

/** An unsolicited message that has waited this long is dropped, in ms: whoever asked has given up by then. */
const WAIT_MS_MAX = 2_000;

/** What the intake needs. */
export interface IntakeModules extends VerificationModules, AnswersModules {
  readonly driver: Pick<Driver, 'backlogBytes' | 'dispatch' | 'expectAnswer' | 'failure'>;
  readonly scheduler: Pick<FairScheduler, 'submit' | 'tryNow'>;
  /** a member was met over this lung */
  readonly met: (peer: NodeId, lung: LungName) => void;
}

type EventOf<T extends LungEvent['type']> = Extract<LungEvent, { readonly type: T }>;

/** The one way from the lungs into the core. */
export class Intake {
  readonly #modules: IntakeModules;
  readonly #verification: Verification;
  readonly #answers: Answers;

  constructor(modules: IntakeModules, options: VerificationOptions) {
    this.#modules = modules;
    this.#verification = new Verification(modules, options);
    this.#answers = new Answers(modules);
  }

  /** The sink to start a lung with. */
  sinkOf(lung: LungName): LungSink {
    return (event) => this.#receive(lung, event);
  }

  #receive(lung: LungName, event: LungEvent): void {
    const { driver, scheduler } = this.#modules;
    switch (event.type) {
      case 'link': {
        const reason = event.state === 'up' ? event.address : event.reason;
        if (event.state === 'up') this.#modules.met(event.peer, lung);
        return driver.dispatch({ type: 'link', peer: event.peer, lung, state: event.state, reason });
      }
      case 'peer-seen': {
        const dispatch = (): void => driver.dispatch({ ...event, lung });
        // Over HTTP the request itself costs more than this step. A dropped heartbeat follows one that was heard.
        return lung === 'http' ? dispatch() : void scheduler.tryNow(event.peer, dispatch);
      }
      case 'silent':
        return driver.dispatch({ type: 'silent', peer: event.peer, lung, reason: event.reason });
      case 'gossip':
        return scheduler.submit(event.peer, {
          lane: 'gossip',
          bytes: event.bytes.length,
          waitMsMax: WAIT_MS_MAX,
          handle: () => this.#gossip(lung, event),
          // Anti-entropy brings its records later.
          drop: () => this.#refuse(lung, event.peer, 'too_much_gossip'),
        });
      case 'acknowledged':
        // A client waits for it, so it goes ahead of the inbox if it can.
        if (scheduler.tryNow(event.peer, () => runToEnd(this.#acknowledged(lung, event)))) return;
        return scheduler.submit(event.peer, {
          lane: 'gossip',
          bytes: event.bytes.length,
          waitMsMax: WAIT_MS_MAX,
          handle: () => this.#acknowledged(lung, event),
          // The writer asks again for an acknowledgement that it misses.
          drop: () => undefined,
        });
      case 'request-received':
        return scheduler.submit(event.peer, {
          lane: 'questions',
          bytes: event.bytes.length,
          waitMsMax: WAIT_MS_MAX,
          handle: (cost) => this.#asked(lung, event, cost),
          drop: () => this.#refuseQuestion(lung, event),
        });
      case 'response-received':
        return scheduler.submit(event.peer, {
          lane: 'replies',
          bytes: event.bytes.length,
          waitMsMax: Infinity,
          handle: () => this.#answered(lung, event),
          drop: () => this.#unanswered(lung, event, 'too_many_records_waiting'),
        });
      case 'request-failed': {
        const { peer, exchange, reason, doubt = null } = event;
        return driver.dispatch({ type: 'request-failed', peer, lung, exchange, reason, doubt });
      }
      case 'twin':
        return driver.dispatch(event);
      case 'refused':
        return this.#modules.emit({
          type: 'refused',
          peer: event.peer,
          lung,
          what: event.what,
          reason: event.reason,
        });
    }
  }

  *#gossip(lung: LungName, { peer, bytes }: EventOf<'gossip'>): Task {
    const batch = yield* this.#decoding(lung, peer, decodingBatch(bytes));
    if (batch === null) return;
    const merge = (records: readonly VerifiedRecord[], awaited = batch.awaited): void =>
      this.#modules.driver.dispatch({ type: 'gossip', peer, records, awaited });
    const merged: VerifiedRecord[] = [];
    const received = { lung, peer, isRequested: false, records: batch.records };
    const rest = yield* this.#verification.verify(received, (records) => {
      merged.push(...records);
      merge(records, null);
    });
    if (rest === null) return;
    const isWhole = merged.length + rest.length === batch.records.length;
    // An acknowledgement is about the whole batch.
    if (isWhole && batch.awaited !== null) merge([...merged, ...rest]);
    else if (rest.length > 0 || merged.length === 0) merge(rest, null);
  }

  *#acknowledged(lung: LungName, { peer, bytes }: EventOf<'acknowledged'>): CooperativeTask<void> {
    const input = yield* this.#decoding(lung, peer, decodingAcknowledgements(bytes, peer));
    if (input !== null) this.#modules.driver.dispatch(input);
  }

  *#asked(lung: LungName, event: EventOf<'request-received'>, cost: Cost): Task {
    const { driver } = this.#modules;
    const { peer, bytes, answer, isAwaited = () => true } = event;
    if (this.#answers.isBehind(peer)) return this.#refuseQuestion(lung, event);
    const message = yield* this.#decoding(lung, peer, decodingRequest(bytes));
    if (message === null) return answer(versionRefusal(bytes));
    const offered = recordsOf(message);
    if (offered.length > 0 && !isPush(message)) driver.dispatch({ type: 'request-arriving', peer, lung });
    const merged: VerifiedRecord[] = [];
    const received = { lung, peer, isRequested: false, records: offered };
    const rest = yield* this.#verification.verify(received, (records) => {
      merged.push(...records);
      driver.dispatch({ type: 'request-arriving', peer, lung, records });
    });
    const records = [...merged, ...(rest ?? [])];
    // The answer refers to records by position, and it would claim to have taken one that was refused.
    if (rest === null || records.length < offered.length) return answer(null);
    const verified = 'records' in message ? { ...message, records } : message;
    yield* this.#answers.answer({ peer, lung, message: verified, isAwaited, answer }, cost);
  }

  *#answered(lung: LungName, event: EventOf<'response-received'>): Task {
    const { driver } = this.#modules;
    const { peer, exchange, bytes } = event;
    const message = yield* this.#decoding(lung, peer, decodingReply(bytes));
    if (message === null) return this.#unanswered(lung, event, 'broken_reply');
    const page = message.type === 'missing' ? message : null;
    const part = (records: readonly VerifiedRecord[]): void =>
      driver.dispatch({
        type: 'response-arriving',
        peer,
        lung,
        exchange,
        after: page?.after ?? null,
        records,
      });
    // The core asks for the next page while this one is verified.
    if (page !== null && page.after !== null) part([]);
    const received = { lung, peer, isRequested: true, records: recordsOf(message) };
    const records = yield* this.#verification.verify(received, page === null ? undefined : part);
    if (records === null) return this.#unanswered(lung, event, 'too_many_records_waiting');
    const verified = 'records' in message ? { ...message, records } : message;
    driver.dispatch({ type: 'response-received', peer, lung, exchange, message: verified });
  }

  #unanswered(lung: LungName, { peer, exchange }: EventOf<'response-received'>, reason: string): void {
    this.#modules.driver.dispatch({ type: 'request-failed', peer, lung, exchange, reason });
  }

  #refuseQuestion(lung: LungName, { peer, answer }: EventOf<'request-received'>): void {
    this.#refuse(lung, peer, 'too_many_questions');
    answer(null);
  }

  #refuse(lung: LungName, peer: NodeId, reason: string): void {
    this.#modules.emit({ type: 'refused', peer, lung, what: 'message', reason });
  }

  /** @returns null when the message is broken, which is reported */
  *#decoding<T>(lung: LungName, peer: NodeId, decoding: CooperativeTask<T>): CooperativeTask<T | null> {
    try {
      return yield* decoding;
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#refuse(lung, peer, error.reason);
      return null;
    }
  }
}

/** @throws CodecError */
function* decodingAcknowledgements(bytes: Uint8Array, peer: NodeId): CooperativeTask<Input> {
  const input: Input =
    bytes.length > ACKNOWLEDGEMENT_BYTES_MAX
      ? { type: 'relayed', peer, ...decodeRelayed(bytes) }
      : { type: 'acknowledged', peer, ...decodeAcknowledgement(bytes) };
  yield;
  return input;
}
