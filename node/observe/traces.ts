/**
 * Traces of writes across all nodes, by OpenTelemetry's SDK and its OTLP/HTTP exporter. Loaded only when configured.
 *
 * Nothing travels with the records. The trace id is the first 16 bytes of the record's id, so every node knows the
 * trace of each record that it gets. The id also decides which records are traced, so all nodes trace the same ones.
 *
 *   write   at the node that a client asked: until the client had its answer
 *   store   at every node that got the record, below `write`: until it was on disk
 *
 * If the client sent a W3C `traceparent` that is sampled, `write` is also part of the client's trace, with a link to
 * the record's.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { Agent as HttpAgent, type IncomingMessage } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import {
  ROOT_CONTEXT,
  SpanKind,
  trace,
  TraceFlags,
  type SpanContext,
  type SpanOptions,
  type Tracer,
} from '@opentelemetry/api';
import { parseTraceParent } from '@opentelemetry/core';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { resourceFromAttributes } from '@opentelemetry/resources';
import {
  BatchSpanProcessor,
  RandomIdGenerator,
  TracerProvider,
  type SpanExporter,
} from '@opentelemetry/sdk-trace';
import type { Clock, BatchWriter, Logger, WriteAnswer } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import { VERSION } from '../version.ts';
import { guardObserver } from './guard.ts';

export interface TracesModules {
  readonly clock: Clock;
  /** reports a span that could not be recorded */
  readonly logger?: Pick<Logger, 'error'>;
}

export interface TracesOptions {
  /** base URL of the receiver; spans go to `/v1/traces` */
  readonly url: string;
  /** the fraction of records that are traced, 0 to 1 */
  readonly share: number;
  readonly self: NodeId;
  readonly name: string;
}

type SpanName = 'write' | 'store';

interface SpanPlace {
  readonly ids?: SpanContext;
  readonly parent?: SpanContext;
}

/** Spans that wait to be sent. More are dropped: a trace is not worth a node's memory. */
const WAITING_MAX = 4_096;
/** Links from the client's span to the records of a batch. A guess; it keeps the waiting spans to a few MB. */
const LINKS_MAX = 16;
const SEND_EVERY_MS = 1_000;
/** How long the exporter retries, and waits for a silent receiver. */
const RETRY_MS_MAX = 3_000;
/** The exporter's own timeout does not end an answer that keeps arriving slowly. This one does. */
const SEND_TIMEOUT_MS = 5_000;

/** Records the spans of one node, and sends them in batches. It registers nothing globally. */
export class Traces {
  readonly #options: TracesOptions;
  readonly #tracer: Tracer;
  readonly #record: (name: SpanName, span: SpanOptions, place: SpanPlace) => void;
  readonly #traceparents = new AsyncLocalStorage<string>();
  /** the ids for the span that starts next; null: random ones. The SDK takes ids only from its generator */
  #nextIds: SpanContext | null = null;
  #failure: string | null = null;

  constructor({ clock, logger }: TracesModules, options: TracesOptions) {
    this.#options = options;
    this.#record = guardObserver('traces', logger, this.#recordUnguarded.bind(this));
    const random = new RandomIdGenerator();
    const exporter = exporterTo(options.url, clock, (failure) => (this.#failure = failure));
    this.#tracer = new TracerProvider({
      resource: resourceFromAttributes({
        'service.name': 'aethel',
        'service.version': VERSION,
        'service.instance.id': options.self,
        'host.name': options.name,
      }),
      idGenerator: {
        generateTraceId: () => this.#nextIds?.traceId ?? random.generateTraceId(),
        generateSpanId: () => this.#nextIds?.spanId ?? random.generateSpanId(),
      },
      spanProcessors: [
        new BatchSpanProcessor({ exporter, maxQueueSize: WAITING_MAX, scheduledDelayMillis: SEND_EVERY_MS }),
      ],
    }).getTracer('aethel', VERSION);
  }

  /** Why the last spans were lost; null: they arrived. */
  get failure(): string | null {
    return this.#failure;
  }

  /** Stores the client's trace in the async context of this request. */
  began({ headers }: IncomingMessage): void {
    const { traceparent } = headers;
    // Set it even without the header, because requests on one connection may share a context.
    this.#traceparents.enterWith(typeof traceparent === 'string' ? traceparent : '');
  }

  /** @param startedAt when the client asked, as `performance.now()` */
  answered(answer: WriteAnswer, startedAt: number): void {
    const versions = answer.ok ? answer.written.map(({ version }) => version) : [];
    const span = { kind: SpanKind.SERVER, startTime: startedAt, attributes: { 'aethel.outcome': 'ok' } };
    for (const version of versions)
      if (this.#isTraced(version)) this.#record('write', span, { ids: idsOf(version) });
    const parent = parseTraceParent(this.#traceparents.getStore() ?? '');
    if (parent === null || versions.length === 0) return;
    const links = versions.slice(0, LINKS_MAX).map((version) => ({ context: idsOf(version) }));
    // The SDK's sampler drops it unless the client's trace is sampled.
    this.#record('write', { ...span, links }, { parent: { ...parent, isRemote: true } });
  }

  /** Wraps a store so that it adds a `store` span for each traced record. */
  around(batchWriter: BatchWriter): BatchWriter {
    return {
      writeRecords: async (batch) => {
        const startedAt = performance.now();
        await batchWriter.writeRecords(batch);
        for (const { id, dot } of batch.put.values())
          if (this.#isTraced(id)) this.#stored(id, dot.author, startedAt);
      },
    };
  }

  #stored(id: string, author: NodeId, startedAt: number): void {
    this.#record(
      'store',
      { startTime: startedAt, attributes: { 'aethel.author': author } },
      { parent: idsOf(id) },
    );
  }

  /** Records a span that ends now: either a root with these `ids`, or a child of `parent`. */
  #recordUnguarded(name: SpanName, span: SpanOptions, { ids, parent }: SpanPlace): void {
    const context = parent === undefined ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, parent);
    this.#nextIds = ids ?? null;
    this.#tracer.startSpan(name, span, context).setAttribute('aethel.node', this.#options.name).end();
  }

  /** Ids are uniformly random, so this threshold selects the configured share of them. */
  #isTraced(id: string): boolean {
    return parseInt(id.slice(-12), 16) < this.#options.share * 2 ** 48;
  }
}

/** @returns the ids of a record's trace and of the span `write` in it */
function idsOf(record: string): SpanContext {
  return { traceId: record.slice(0, 32), spanId: record.slice(32, 48), traceFlags: TraceFlags.SAMPLED };
}

/**
 * The OTLP exporter with a deadline. It uses no proxy: the receiver is assumed to be on the local network.
 *
 * @param report called after each batch with the reason why it was lost, or with null
 */
function exporterTo(url: string, clock: Clock, report: (failure: string | null) => void): SpanExporter {
  const agent = new (url.startsWith('https:') ? HttpsAgent : HttpAgent)({ keepAlive: true });
  const otlp = new OTLPTraceExporter({
    url: `${url}/v1/traces`,
    timeoutMillis: RETRY_MS_MAX,
    httpAgentOptions: () => agent,
  });
  return {
    export: (spans, done) => {
      let late: string | null = null;
      const cancel = clock.after(SEND_TIMEOUT_MS, () => {
        late = `no complete answer in ${SEND_TIMEOUT_MS} ms`;
        agent.destroy();
      });
      otlp.export(spans, (result) => {
        cancel();
        report(late ?? result.error?.message ?? null);
        done(result);
      });
    },
    shutdown: () => otlp.shutdown(),
  };
}
