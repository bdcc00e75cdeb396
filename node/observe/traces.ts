/**
 * Traces of writes across all nodes, for any receiver of OTLP/HTTP (OpenTelemetry Protocol 1.x, JSON).
 *
 * Nothing travels with the records. The trace id is the first 16 bytes of the record's id, so every node knows the
 * trace of each record that it gets. The id also decides which records are traced, so all nodes trace the same ones.
 *
 *   write   at the node that a client asked: until the client had its answer
 *   store   at every node that got the record, below `write`: until it was on disk
 *
 * If the client sent a W3C `traceparent` that is sampled, `write` is also part of the client's trace, with a link to
 * the record's. We encode OTLP ourselves (ADR 52).
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import axios from 'axios';
import { messageOf } from '../errors.ts';
import type { Clock, Keeper, WriteAnswer } from '../ports.ts';
import type { NodeId, RecordId } from '../protocol/ids.ts';
import { VERSION } from '../version.ts';

export interface TracesOptions {
  /** base URL of the receiver; spans go to `/v1/traces` */
  readonly url: string;
  /** the fraction of records that are traced, 0 to 1 */
  readonly share: number;
  readonly self: NodeId;
  readonly name: string;
}

interface SpanIds {
  readonly traceId: string;
  readonly spanId: string;
}

interface Span extends SpanIds {
  readonly parentSpanId?: string;
  readonly name: 'write' | 'store';
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: readonly Attribute[];
  readonly links?: readonly SpanIds[];
}

interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue: string };
}

/** Kinds of spans in OTLP. */
const INTERNAL = 1;
const SERVER = 2;
/** Spans that wait to be sent. More are dropped: a trace is not worth a node's memory. */
const WAITING_MAX = 4_096;
/** Links from the client's span to the records of a batch. A guess; it keeps the waiting spans to a few MB. */
const LINKS_MAX = 16;
const SEND_EVERY_MS = 1_000;
const SEND_TIMEOUT_MS = 5_000;
/** A receiver answers with a few bytes. */
const ANSWER_BYTES_MAX = 65_536;
/** version, trace, parent, flags: https://www.w3.org/TR/trace-context/ */
const TRACEPARENT = /^[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})$/;

export class Traces {
  readonly #modules: { readonly clock: Clock };
  readonly #options: TracesOptions;
  readonly #callers = new AsyncLocalStorage<string>();
  #waiting: Span[] = [];
  #isSending = false;
  #failure: string | null = null;

  constructor(modules: { readonly clock: Clock }, options: TracesOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** Stores the client's trace in the async context of this request. */
  began({ headers }: IncomingMessage): void {
    const { traceparent } = headers;
    // Set it even without the header, because requests on one connection may share a context.
    this.#callers.enterWith(typeof traceparent === 'string' ? traceparent : '');
  }

  /** @param startedAt when the client asked, as `performance.now()` */
  answered(answer: WriteAnswer, startedAt: number): void {
    const [, callersTrace, callersSpan, flags = '0'] = TRACEPARENT.exec(this.#callers.getStore() ?? '') ?? [];
    const isCalled =
      callersTrace !== undefined && callersSpan !== undefined && (parseInt(flags, 16) & 1) === 1;
    const versions = answer.ok ? answer.written.map(({ version }) => version) : [];
    const span = (ids: SpanIds): Span => ({
      ...ids,
      name: 'write',
      kind: SERVER,
      ...this.#times(startedAt),
      ...this.#about({ outcome: 'ok' }),
    });
    for (const version of versions) if (this.#isTraced(version)) this.#add(span(idsOf(version)));
    if (!isCalled) return;
    const links = versions.slice(0, LINKS_MAX).map(idsOf);
    if (links[0] !== undefined)
      this.#add({ ...span(links[0]), traceId: callersTrace, parentSpanId: callersSpan, links });
  }

  /** Wraps a keeper so that it adds a `store` span for each traced record. */
  around(keeper: Keeper): Keeper {
    return {
      keep: async (batch) => {
        const startedAt = performance.now();
        await keeper.keep(batch);
        for (const { id, dot } of batch.put.values())
          if (this.#isTraced(id)) this.#stored(id, dot.author, startedAt);
      },
    };
  }

  #stored(id: RecordId, author: NodeId, startedAt: number): void {
    const { traceId, spanId: parentSpanId } = idsOf(id);
    const spanId = hash('sha256', `${id}${this.#options.self}`).slice(0, 16);
    const about = this.#about({ author });
    this.#add({
      traceId,
      spanId,
      parentSpanId,
      name: 'store',
      kind: INTERNAL,
      ...this.#times(startedAt),
      ...about,
    });
  }

  /** Ids are uniformly random, so this threshold selects the configured share of them. */
  #isTraced(id: string): boolean {
    return parseInt(id.slice(-12), 16) < this.#options.share * 2 ** 48;
  }

  #times(startedAt: number): Pick<Span, 'startTimeUnixNano' | 'endTimeUnixNano'> {
    const endMs = this.#modules.clock.wallMs();
    const startMs = endMs - (performance.now() - startedAt);
    return { startTimeUnixNano: nanosOf(startMs), endTimeUnixNano: nanosOf(endMs) };
  }

  #about(facts: Readonly<Record<string, string>>): Pick<Span, 'attributes'> {
    return { attributes: attributesOf({ node: this.#options.name, ...facts }, 'aethel.') };
  }

  #add(span: Span): void {
    if (this.#waiting.length < WAITING_MAX) this.#waiting.push(span);
    if (!this.#isSending) this.#sendLater();
  }

  #sendLater(): void {
    this.#isSending = true;
    this.#modules.clock.after(SEND_EVERY_MS, () => void this.#send());
  }

  async #send(): Promise<void> {
    const spans = this.#waiting;
    this.#waiting = [];
    // The timeout of axios does not end an answer that keeps arriving slowly.
    const late = new AbortController();
    const cancel = this.#modules.clock.after(SEND_TIMEOUT_MS, () => late.abort());
    try {
      // The receiver is assumed to be on the local network, so proxies are bypassed.
      const options = { signal: late.signal, proxy: false, maxContentLength: ANSWER_BYTES_MAX } as const;
      await axios.post(`${this.#options.url}/v1/traces`, this.#message(spans), options);
      this.#failure = null;
    } catch (error) {
      this.#failure = late.signal.aborted ? `no complete answer in ${SEND_TIMEOUT_MS} ms` : messageOf(error);
    }
    cancel();
    if (this.#waiting.length > 0) this.#sendLater();
    else this.#isSending = false;
  }

  #message(spans: readonly Span[]): object {
    const { self, name } = this.#options;
    const about = {
      'service.name': 'aethel',
      'service.version': VERSION,
      'service.instance.id': self,
      'host.name': name,
    };
    const scopeSpans = [{ scope: { name: 'aethel', version: VERSION }, spans }];
    return { resourceSpans: [{ resource: { attributes: attributesOf(about) }, scopeSpans }] };
  }

  /** Why the last spans were lost; null: they arrived. */
  get failure(): string | null {
    return this.#failure;
  }
}

/** @returns the ids of a record's trace and of the span `write` in it */
function idsOf(record: string): SpanIds {
  return { traceId: record.slice(0, 32), spanId: record.slice(32, 48) };
}

function nanosOf(ms: number): string {
  return `${Math.round(ms * 1_000)}000`;
}

function attributesOf(facts: Readonly<Record<string, string>>, prefix = ''): readonly Attribute[] {
  return Object.entries(facts).map(([key, value]) => ({
    key: `${prefix}${key}`,
    value: { stringValue: value },
  }));
}
