/**
 * One exchange uses one stream: a frame there, a frame back. The stream ends and the asker gets exactly one outcome in
 * every case: an answer, a refusal, silence or a lost connection.
 */
import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../../ports.ts';
import { EXCHANGE_BYTES_MAX } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import { reasonOf } from '../libp2p/errors.ts';
import { FrameError } from '../../../errors.ts';
import { frameOf, readFrame } from './framing.ts';
import type { Connection, Stack, Stream } from '../libp2p/types.ts';

const EXCHANGE_PROTOCOL = '/aethel/sync/2.0.0';

/** Own exchanges on one connection at a time. The core starts far fewer. */
const STREAMS_MAX = 64;

/** See `LungEvent`. */
export type Answer = (bytes: Uint8Array | null, taken?: () => void) => void;

interface Decision {
  readonly answer: Uint8Array | null;
  readonly taken: () => void;
}

export interface ExchangesModules {
  readonly stack: Stack;
  readonly clock: Clock;
  readonly connectionTo: (peer: NodeId) => Connection | null;
  readonly onAsked: (peer: NodeId, bytes: Uint8Array, answer: Answer, isAwaited: () => boolean) => void;
  readonly onAnswered: (peer: NodeId, exchange: number, bytes: Uint8Array, rttMs: number) => void;
  readonly onUnanswered: (peer: NodeId, exchange: number, reason: string) => void;
  readonly onRefused: (peer: NodeId, reason: string) => void;
  /**
   * part of a question or answer of this peer has arrived. The peer is alive, although a long message may delay its
   * heartbeats
   */
  readonly onProgress: (peer: NodeId) => void;
}

export interface ExchangesOptions {
  readonly exchangesPerPeerMax: number;
  readonly exchangeLimitMs: number;
}

export interface Question {
  readonly peer: NodeId;
  readonly exchange: number;
  readonly bytes: Uint8Array;
  readonly timeoutMs: number;
}

/** Both sides of anti-entropy over libp2p. Messages have at most `EXCHANGE_BYTES_MAX`. */
export class Exchanges {
  readonly #modules: ExchangesModules;
  readonly #options: ExchangesOptions;
  /** aborts each running exchange */
  readonly #ends = new Set<AbortController>();

  constructor(modules: ExchangesModules, options: ExchangesOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  async start(): Promise<void> {
    await this.#modules.stack.handle(
      EXCHANGE_PROTOCOL,
      (stream, connection) => this.#accept(stream, connection),
      {
        // A peer has one connection, so this is its limit. libp2p resets further streams.
        maxInboundStreams: this.#options.exchangesPerPeerMax,
        maxOutboundStreams: STREAMS_MAX,
      },
    );
  }

  stop(): void {
    for (const end of this.#ends) end.abort(new Error('stopping'));
  }

  async ask(question: Question): Promise<void> {
    const { clock, connectionTo, onAnswered, onUnanswered } = this.#modules;
    const { peer, exchange, bytes, timeoutMs } = question;
    const unanswered = (reason: string): void => onUnanswered(peer, exchange, reason);
    const connection = connectionTo(peer);
    if (bytes.length > EXCHANGE_BYTES_MAX || connection === null) {
      // `ask` must return before the asker hears the outcome
      await setImmediate();
      return unanswered(
        connection === null ? 'not connected' : `question of ${bytes.length} bytes is too large`,
      );
    }
    const startedMs = clock.monotonicMs();
    const limit = this.#limit(timeoutMs);
    let stream: Stream | null = null;
    try {
      stream = await connection.newStream(EXCHANGE_PROTOCOL, {
        signal: limit.signal,
        maxOutboundStreams: STREAMS_MAX,
      });
      const reply = readFrame(stream, EXCHANGE_BYTES_MAX, limit.signal, () => this.#modules.onProgress(peer));
      // If sending throws first, nobody awaits the reply, and its rejection would be unhandled.
      reply.catch(() => undefined);
      stream.send(frameOf(bytes));
      const answer = await reply;
      onAnswered(peer, exchange, answer, clock.monotonicMs() - startedMs);
    } catch (error) {
      if (error instanceof FrameError) this.#modules.onRefused(peer, reasonOf(error));
      unanswered(reasonOf(limit.signal.aborted ? limit.signal.reason : error));
    } finally {
      limit.done();
      // The answer is complete or has failed, so the stream is no longer needed.
      stream?.abort(new Error('exchange over'));
    }
  }

  #accept(stream: Stream, connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (isNodeId(peer)) void this.#answer(peer, stream);
    else stream.abort(new Error('not a member'));
  }

  async #answer(peer: NodeId, stream: Stream): Promise<void> {
    const limit = this.#limit(this.#options.exchangeLimitMs);
    try {
      const onProgress = (): void => this.#modules.onProgress(peer);
      const question = await readFrame(stream, EXCHANGE_BYTES_MAX, limit.signal, onProgress);
      const { answer, taken } = await this.#decide(peer, stream, question, limit.signal);
      if (answer === null) throw new Error('refused');
      if (answer.length > EXCHANGE_BYTES_MAX)
        throw new Error(`answer of ${answer.length} bytes is too large`);
      stream.send(frameOf(answer));
      await stream.close({ signal: limit.signal });
      taken();
      await ended(stream, limit.signal);
    } catch (error) {
      if (error instanceof FrameError) this.#modules.onRefused(peer, reasonOf(error));
      stream.abort(error instanceof Error ? error : new Error(reasonOf(error)));
    } finally {
      limit.done();
    }
  }

  /** Resolves with the first call of the answer callback. Rejects when the asker disconnects or the time is up. */
  #decide(peer: NodeId, stream: Stream, question: Uint8Array, signal: AbortSignal): Promise<Decision> {
    return new Promise((resolve, reject) => {
      const gone = (): void => reject(new Error('asker is gone'));
      stream.addEventListener('close', gone);
      signal.addEventListener('abort', () => reject(signal.reason));
      const tell: Answer = (answer, taken = () => undefined) => {
        stream.removeEventListener('close', gone);
        resolve({ answer, taken });
      };
      this.#modules.onAsked(peer, question, tell, () => stream.status === 'open' && !signal.aborted);
    });
  }

  #limit(ms: number): { readonly signal: AbortSignal; readonly done: () => void } {
    const end = new AbortController();
    this.#ends.add(end);
    const cancel = this.#modules.clock.after(ms, () => end.abort(new Error('timeout')));
    return {
      signal: end.signal,
      done: () => {
        cancel();
        this.#ends.delete(end);
      },
    };
  }
}

/** The asker resets the stream once it has the answer. Until then its half stays open. */
function ended(stream: Stream, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (stream.status !== 'open') return resolve();
    stream.addEventListener('close', () => resolve());
    signal.addEventListener('abort', () => reject(signal.reason));
  });
}
