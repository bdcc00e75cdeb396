/**
 * Turns what a lung delivers into inputs of the core: decodes it, has every signature verified, and refuses the rest.
 * The time spent on unsolicited messages is charged to their sender (turns.ts).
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
import type { CooperativeTask } from '../protocol/cooperative-task.ts';
import type { VerifiedRecord } from '../protocol/state/record.ts';
import { decodingReply, decodingRequest, versionRefusal } from '../protocol/sync/codec.ts';
import { isPush, recordsOf } from '../protocol/sync/messages.ts';
import { Answers, type AnswersModules } from './answers.ts';
import type { Driver } from './driver.ts';
import { InOrder } from './in-order.ts';
import type { Turns } from './turns.ts';
import { Verification, type VerificationModules, type VerificationOptions } from './verification.ts';

export interface IntakeModules extends VerificationModules, AnswersModules {
  readonly driver: Pick<Driver, 'backlogBytes' | 'dispatch' | 'expectAnswer' | 'failure'>;
  readonly turns: Pick<Turns, 'charge' | 'inPieces' | 'mayBeHeard' | 'soon' | 'spend' | 'take' | 'taken'>;
  /** a member was met over this lung */
  readonly met: (peer: NodeId, lung: LungName) => void;
}

export class Intake {
  readonly #modules: IntakeModules;
  readonly #verification: Verification;
  readonly #answers: Answers;
  /** the next page may have been asked for before this one was verified */
  readonly #pages: InOrder<Input>;

  constructor(modules: IntakeModules, options: VerificationOptions) {
    this.#modules = modules;
    this.#verification = new Verification(modules, options);
    this.#answers = new Answers(modules);
    this.#pages = new InOrder((input) => modules.turns.soon(null, () => modules.driver.dispatch(input)));
  }

  /** The sink to start a lung with. */
  sinkOf(lung: LungName): LungSink {
    return (event) => this.#take(lung, event);
  }

  #take(lung: LungName, event: LungEvent): void {
    const { driver } = this.#modules;
    switch (event.type) {
      case 'link': {
        const reason = event.state === 'up' ? event.address : event.reason;
        if (event.state === 'up') this.#modules.met(event.peer, lung);
        return driver.dispatch({ type: 'link', peer: event.peer, lung, state: event.state, reason });
      }
      case 'heard': {
        const { peer } = event;
        const hear = (): void => driver.dispatch({ ...event, lung });
        // Not charged over HTTP: the request itself costs more than this step.
        return lung === 'http' ? hear() : this.#hear(peer, hear);
      }
      case 'silent':
        return driver.dispatch({ type: 'silent', peer: event.peer, lung, reason: event.reason });
      case 'gossip':
        return this.#modules.turns.take(event.peer, {
          bytes: event.bytes.length,
          isQuestion: false,
          run: () => this.#gossip(lung, event.peer, event.bytes),
          // Anti-entropy brings its records later.
          refuse: () => this.#refuse(lung, event.peer, 'too_much_gossip'),
        });
      case 'acknowledged':
        return this.#hear(event.peer, () => {
          const input = this.#decoded(lung, event.peer, () => acknowledgementsIn(event.bytes, event.peer));
          if (input !== null) driver.dispatch(input);
        });
      case 'asked':
        return this.#modules.turns.take(event.peer, {
          bytes: event.bytes.length,
          isQuestion: true,
          run: () => this.#asked(lung, event),
          refuse: () => {
            this.#refuse(lung, event.peer, 'too_many_questions');
            event.answer(null);
          },
        });
      case 'answered':
        return this.#answered(lung, event.peer, event.exchange, event.bytes);
      case 'unanswered': {
        const { peer, exchange, reason, doubt = null } = event;
        return driver.dispatch({ type: 'unanswered', peer, lung, exchange, reason, doubt });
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

  /** Handles a small message now or drops it, because it would be useless later. */
  #hear(peer: NodeId, take: () => void): void {
    const { turns } = this.#modules;
    if (turns.mayBeHeard(peer)) turns.spend(peer, take);
  }

  #gossip(lung: LungName, peer: NodeId, bytes: Uint8Array): void {
    const { turns, driver } = this.#modules;
    turns.inPieces(peer, this.#decoding(lung, peer, decodingBatch(bytes)), (batch) => {
      if (batch === null) return;
      const merge = (records: readonly VerifiedRecord[], awaited = batch.awaited): void =>
        turns.soon(peer, () => driver.dispatch({ type: 'gossip', peer, records, awaited }));
      const merged: VerifiedRecord[] = [];
      const part = (records: readonly VerifiedRecord[]): void => {
        merged.push(...records);
        merge(records, null);
      };
      this.#verification.verify(
        { lung, peer, payer: peer, records: batch.records },
        (rest) => {
          if (rest === null) return;
          const isWhole = merged.length + rest.length === batch.records.length;
          // An acknowledgement is about the whole batch.
          if (isWhole && batch.awaited !== null) merge([...merged, ...rest]);
          else if (rest.length > 0 || merged.length === 0) merge(rest, null);
        },
        part,
      );
    });
  }

  #asked(lung: LungName, event: LungEvent & { readonly type: 'asked' }): void {
    const { turns, driver } = this.#modules;
    const { peer, bytes, answer, isAwaited = () => true } = event;
    turns.inPieces(peer, this.#decoding(lung, peer, decodingRequest(bytes)), (message) => {
      if (message === null) return answer(versionRefusal(bytes));
      const offered = recordsOf(message);
      if (offered.length > 0 && !isPush(message)) driver.dispatch({ type: 'asking', peer, lung });
      const merged: VerifiedRecord[] = [];
      const part = (records: readonly VerifiedRecord[]): void => {
        merged.push(...records);
        turns.soon(peer, () => driver.dispatch({ type: 'asking', peer, lung, records }));
      };
      this.#verification.verify(
        { lung, peer, payer: peer, records: offered },
        (rest) => {
          const records = [...merged, ...(rest ?? [])];
          // The answer refers to records by position, and it would claim to have taken one that was refused.
          if (rest === null || records.length < offered.length) return answer(null);
          const verified = 'records' in message ? { ...message, records } : message;
          this.#answers.answer({ peer, lung, message: verified, isAwaited }, answer);
        },
        part,
      );
    });
  }

  #refuse(lung: LungName, peer: NodeId, reason: string): void {
    this.#modules.emit({ type: 'refused', peer, lung, what: 'message', reason });
  }

  #answered(lung: LungName, peer: NodeId, exchange: number, bytes: Uint8Array): void {
    const { driver, turns } = this.#modules;
    const pass = this.#pages.next();
    const passNow = (input: Input): void => {
      pass(null);
      turns.soon(null, () => driver.dispatch(input));
    };
    turns.inPieces(null, this.#decoding(lung, peer, decodingReply(bytes)), (message) => {
      if (message === null)
        return passNow({ type: 'unanswered', peer, lung, exchange, reason: 'broken_reply' });
      const page = message.type === 'missing' ? message : null;
      const give = page === null ? passNow : pass;
      const part = (records: readonly VerifiedRecord[]): void => {
        if (page === null) return;
        const { after } = page;
        turns.soon(null, () => driver.dispatch({ type: 'arriving', peer, lung, exchange, after, records }));
      };
      const judged = (records: readonly VerifiedRecord[] | null): void => {
        if (records === null) {
          const reason = 'too_many_records_waiting';
          return give({ type: 'unanswered', peer, lung, exchange, reason });
        }
        const verified = 'records' in message ? { ...message, records } : message;
        give({ type: 'answered', peer, lung, exchange, message: verified });
      };
      const received = { lung, peer, payer: null, records: recordsOf(message) };
      this.#verification.verify(received, judged, page === null ? undefined : part);
      if (page !== null && page.after !== null) part([]);
    });
  }

  /** As `#decoded`, for long messages. */
  *#decoding<T>(lung: LungName, peer: NodeId, decoding: CooperativeTask<T>): CooperativeTask<T | null> {
    try {
      return yield* decoding;
    } catch (error) {
      return this.#broken(lung, peer, error);
    }
  }

  /** @returns null when the message is broken, which is reported */
  #decoded<T>(lung: LungName, peer: NodeId, decode: () => T): T | null {
    try {
      return decode();
    } catch (error) {
      return this.#broken(lung, peer, error);
    }
  }

  #broken(lung: LungName, peer: NodeId, error: unknown): null {
    if (!(error instanceof CodecError)) throw error;
    this.#refuse(lung, peer, error.reason);
    return null;
  }
}

/** @throws CodecError */
function acknowledgementsIn(bytes: Uint8Array, peer: NodeId): Input {
  return bytes.length > ACKNOWLEDGEMENT_BYTES_MAX
    ? { type: 'relayed', peer, ...decodeRelayed(bytes) }
    : { type: 'acknowledged', peer, ...decodeAcknowledgement(bytes) };
}
