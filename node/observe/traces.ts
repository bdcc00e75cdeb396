/**
 * Traces writes across all nodes of the cluster, with OpenTelemetry's SDK and its OTLP/HTTP exporter. This file is
 * loaded only if tracing is configured.
 *
 * No trace context is sent between the nodes. Instead, the trace id is the first 16 bytes of the id of the written
 * record, so every node can derive the trace of each record that it receives. The record's id also decides whether the
 * record is sampled, so all nodes trace the same records. A trace has two kinds of span:
 *
 * - `write` is the root span. It is recorded by the node that handles the client's request, and lasts until the
 *   response.
 * - `store` is a child span. It is recorded by every node that receives the record, and lasts until the record is on
 *   disk.
 *
 * If the client sends a W3C `traceparent` header that is marked as sampled, a `write` span is also added to the
 * client's own trace, with links to the traces of the records.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { IncomingMessage } from 'node:http';
import {
  ROOT_CONTEXT,
  SpanKind,
  trace,
  TraceFlags,
  type SpanContext,
  type SpanOptions,
  type Tracer,
} from '@opentelemetry/api';
import { ExportResultCode, parseTraceParent, type ExportResult } from '@opentelemetry/core';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { resourceFromAttributes } from '@opentelemetry/resources';
import {
  BatchSpanProcessor,
  RandomIdGenerator,
  TracerProvider,
  type SpanExporter,
} from '@opentelemetry/sdk-trace';
import type { Clock, BatchWriter, Logger, WriteOutcomeWithRoot } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import { createLoginCheck } from '../system/network/proxy-login-check.ts';
import { ProxyLogin, type ProxiedRequestResult } from '../system/network/proxy-login.ts';
import { createSocketPool, NO_PROXIES, type Proxies } from '../system/network/socket-pool.ts';
import { VERSION } from '../version.ts';
import { guardObserver } from './guard.ts';

export interface TracesDependencies {
  readonly clock: Clock;
  /** Receives an error when a span cannot be recorded. */
  readonly logger?: Pick<Logger, 'error'>;
}

export interface TracesOptions {
  /** The base URL of the trace collector. Spans are sent to `/v1/traces` below it. */
  readonly url: string;
  /** The proxies through which the collector may be reached. By default there are none. */
  readonly proxies?: Proxies;
  /** The fraction of records that are traced, from 0 to 1. */
  readonly sampleRate: number;
  /** The id of this node. */
  readonly nodeId: NodeId;
  /** The name of this node. */
  readonly nodeName: string;
}

type SpanName = 'write' | 'store';

/** Where a span belongs. Exactly one of the two fields is set. */
interface SpanPosition {
  /** The trace id and span id that a root span must get. */
  readonly rootIds?: SpanContext;
  /** The parent of a child span. */
  readonly parent?: SpanContext;
}

/** The number of spans that may wait to be sent. Further spans are dropped, so that tracing cannot exhaust memory. */
const MAX_QUEUED_SPANS = 4_096;

/**
 * The number of records of one write to which the client's span links. The value is an estimate that keeps the queued
 * spans within a few MB.
 */
const MAX_LINKS_PER_SPAN = 16;

const HTTP_OK = 200;

const EXPORT_INTERVAL_MS = 1_000;

/** How long the exporter keeps retrying, and how long it waits for a collector that does not respond. */
const EXPORTER_TIMEOUT_MS = 3_000;

/** The hard limit for one export. The exporter's own timeout does not end a response that keeps trickling in. */
const EXPORT_DEADLINE_MS = 5_000;

/** A record's id is a hex string. Its start supplies the trace id and the span id, and its end decides the sampling. */
const TRACE_ID_HEX_DIGITS = 32;
const SPAN_ID_HEX_DIGITS = 16;
const SAMPLING_HEX_DIGITS = 12;
const SAMPLING_RANGE = 16 ** SAMPLING_HEX_DIGITS;

/** Records the spans of one node, and sends them in batches. It registers nothing with OpenTelemetry's global API. */
export class Traces {
  readonly #options: TracesOptions;
  readonly #tracer: Tracer;
  /** Calls `#recordSpanUnguarded`, but logs any error instead of throwing it. */
  readonly #recordSpan: (name: SpanName, spanOptions: SpanOptions, position: SpanPosition) => void;
  /** Holds the `traceparent` header of the request that is being handled. */
  readonly #traceparentStorage = new AsyncLocalStorage<string>();
  /**
   * The ids for the span that starts next, or null for random ids. The SDK does not accept ids as arguments, so they
   * are passed to its id generator through this field.
   */
  #nextIds: SpanContext | null = null;
  #failure: string | null = null;

  constructor({ clock, logger }: TracesDependencies, options: TracesOptions) {
    this.#options = options;
    this.#recordSpan = guardObserver('traces', logger, this.#recordSpanUnguarded.bind(this));

    const randomIds = new RandomIdGenerator();
    const exporter = createExporter(options, clock, (failure) => {
      this.#failure = failure;
    });
    const provider = new TracerProvider({
      resource: resourceFromAttributes({
        'service.name': 'aethel',
        'service.version': VERSION,
        'service.instance.id': options.nodeId,
        'host.name': options.nodeName,
      }),
      idGenerator: {
        generateTraceId: () => this.#nextIds?.traceId ?? randomIds.generateTraceId(),
        generateSpanId: () => this.#nextIds?.spanId ?? randomIds.generateSpanId(),
      },
      spanProcessors: [
        new BatchSpanProcessor({
          exporter,
          maxQueueSize: MAX_QUEUED_SPANS,
          scheduledDelayMillis: EXPORT_INTERVAL_MS,
        }),
      ],
    });
    this.#tracer = provider.getTracer('aethel', VERSION);
  }

  /** The reason why the latest batch of spans was lost, or null if it was delivered. */
  get failure(): string | null {
    return this.#failure;
  }

  /** Stores the client's `traceparent` header in the async context of a request. Call it when the request begins. */
  handleRequestStart({ headers }: IncomingMessage): void {
    const { traceparent } = headers;
    // A value is stored even if the header is missing, because requests on one connection may share an async context.
    this.#traceparentStorage.enterWith(typeof traceparent === 'string' ? traceparent : '');
  }

  /**
   * Records the `write` spans for a write that has just finished.
   *
   * @param startedAtMs the value of `performance.now()` when the write was requested
   */
  recordWrite(result: WriteOutcomeWithRoot, startedAtMs: number): void {
    // The `version` of a written entry is the id of its record.
    const recordIds = result.ok ? result.written.map(({ version }) => version) : [];
    const spanOptions = {
      kind: SpanKind.SERVER,
      startTime: startedAtMs,
      attributes: { 'aethel.outcome': 'ok' },
    };
    for (const recordId of recordIds) {
      if (this.#isSampled(recordId))
        this.#recordSpan('write', spanOptions, { rootIds: toSpanContext(recordId) });
    }

    const clientContext = parseTraceParent(this.#traceparentStorage.getStore() ?? '');
    if (clientContext === null || recordIds.length === 0) return;

    const linkedRecordIds = recordIds.slice(0, MAX_LINKS_PER_SPAN);
    const links = linkedRecordIds.map((recordId) => ({ context: toSpanContext(recordId) }));
    const parent = { ...clientContext, isRemote: true };
    // The SDK's sampler drops this span unless the client's trace is sampled.
    this.#recordSpan('write', { ...spanOptions, links }, { parent });
  }

  /** Wraps the writer of the node's store, so that a `store` span is recorded for each sampled record. */
  wrapBatchWriter(batchWriter: BatchWriter): BatchWriter {
    return {
      writeRecords: async (batch) => {
        const startedAtMs = performance.now();
        await batchWriter.writeRecords(batch);

        for (const record of batch.put.values()) {
          // A record's `dot` consists of its author and its sequence number.
          if (this.#isSampled(record.id)) this.#recordStoreSpan(record.id, record.dot.author, startedAtMs);
        }
      },
    };
  }

  #recordStoreSpan(recordId: string, author: NodeId, startedAtMs: number): void {
    const spanOptions = { startTime: startedAtMs, attributes: { 'aethel.author': author } };
    this.#recordSpan('store', spanOptions, { parent: toSpanContext(recordId) });
  }

  /** Records a span that ends now. */
  #recordSpanUnguarded(name: SpanName, spanOptions: SpanOptions, { rootIds, parent }: SpanPosition): void {
    const context = parent === undefined ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, parent);
    this.#nextIds = rootIds ?? null;

    const span = this.#tracer.startSpan(name, spanOptions, context);
    span.setAttribute('aethel.node', this.#options.nodeName);
    span.end();
  }

  /** Record ids are uniformly distributed, so comparing their end with a threshold selects the configured fraction. */
  #isSampled(recordId: string): boolean {
    const samplingValue = parseInt(recordId.slice(-SAMPLING_HEX_DIGITS), 16);
    return samplingValue < this.#options.sampleRate * SAMPLING_RANGE;
  }
}

/** Derives the id of a record's trace, and the id of the `write` span in that trace, from the record's id. */
function toSpanContext(recordId: string): SpanContext {
  return {
    traceId: recordId.slice(0, TRACE_ID_HEX_DIGITS),
    spanId: recordId.slice(TRACE_ID_HEX_DIGITS, TRACE_ID_HEX_DIGITS + SPAN_ID_HEX_DIGITS),
    traceFlags: TraceFlags.SAMPLED,
  };
}

/**
 * Creates an OTLP exporter that aborts an export after a deadline.
 *
 * @param onExportEnded called after each batch, with the reason why the batch was lost, or with null if it was
 *   delivered
 */
function createExporter(
  { url, proxies = NO_PROXIES }: TracesOptions,
  clock: Clock,
  onExportEnded: (failure: string | null) => void,
): SpanExporter {
  const { agent, proxyOrigin } = createSocketPool(url, proxies);
  const proxyLogin =
    proxyOrigin === null ? null : new ProxyLogin(clock, createLoginCheck(proxies), proxyOrigin);
  const otlpExporter = new OTLPTraceExporter({
    url: `${url}/v1/traces`,
    timeoutMillis: EXPORTER_TIMEOUT_MS,
    httpAgentOptions: () => agent,
  });

  const exportBatch = async (spans: Parameters<SpanExporter['export']>[0]): Promise<ExportResult> => {
    const loginProblem = proxyLogin === null ? null : await proxyLogin.waitForTurn();
    if (loginProblem !== null) {
      onExportEnded(loginProblem);
      return { code: ExportResultCode.FAILED };
    }

    let timeoutMessage: string | null = null;
    const cancelDeadline = clock.setTimer(EXPORT_DEADLINE_MS, () => {
      timeoutMessage = `no complete response within ${EXPORT_DEADLINE_MS} ms`;
      // Destroying the agent closes its sockets, which ends the export with an error.
      agent.destroy();
    });
    const result = await new Promise<ExportResult>((resolve) => otlpExporter.export(spans, resolve));
    cancelDeadline();

    const refusal = await proxyLogin?.recordResultAndCheck(toProxiedRequestResult(url, result));
    onExportEnded(refusal ?? timeoutMessage ?? result.error?.message ?? null);
    return result;
  };

  return {
    export: (spans, onResult) => {
      exportBatch(spans).then(onResult, (error: Error) => onResult({ code: ExportResultCode.FAILED, error }));
    },
    shutdown: () => otlpExporter.shutdown(),
  };
}

/**
 * The exporter reveals neither headers nor sockets, so every 407 to an http:// request counts as a refused login. A
 * collector that sends this status pauses only the exports to itself. Every 401 leads to a check of the login.
 */
function toProxiedRequestResult(url: string, { error }: ExportResult): ProxiedRequestResult {
  // The exporter reports an HTTP status as the error's code.
  const statusOrCode: unknown = error === undefined ? HTTP_OK : Reflect.get(error, 'code');
  if (typeof statusOrCode !== 'number') return { kind: 'error', url, code: statusOrCode };
  return {
    kind: 'response',
    url,
    status: statusOrCode,
    hasChallenge: true,
    serverChallenge: 'Basic',
    isSocketReused: false,
  };
}
