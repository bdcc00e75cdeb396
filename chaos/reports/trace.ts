/**
 * A run as one OpenTelemetry trace in OTLP's JSON form: a span for the experiment, and below it one for each fault and
 * each probe. Shown beside the traces of the system under test, it explains their slow and failed requests.
 *
 * @see https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding
 * @see https://opentelemetry.io/docs/specs/otel/protocol/exporter/
 */
import { hash } from 'node:crypto';
import type { Course } from './activities.ts';

const KIND_INTERNAL = 1;
const STATUS = { unset: 0, ok: 1, error: 2 } as const;
/** The default of OTLP's exporters. */
const SEND_TIMEOUT_MS = 10_000;

export function traceOf({ results, end, activities }: Course): object {
  const { runId, scenario, backend, seed, verdict, reasons } = results;
  const idOf = (name: string, bytes: number): string =>
    hash('sha256', `${runId} ${name}`).slice(0, 2 * bytes);
  const nanosOf = (at: number): string =>
    String(BigInt(Date.parse(results.startedAt)) * 1_000_000n + BigInt(Math.round(at * 1e6)));
  const spanOf = (id: string, name: string, from: number, to: number) => ({
    traceId: idOf('trace', 16),
    spanId: idOf(id, 8),
    name,
    kind: KIND_INTERNAL,
    startTimeUnixNano: nanosOf(from),
    endTimeUnixNano: nanosOf(to),
  });
  const root = {
    ...spanOf('experiment', `experiment ${scenario}`, 0, end),
    attributes: attributesOf({ kind: 'experiment', run: runId, backend, seed: String(seed), verdict }),
    status: statusOf(verdict, reasons[0] ?? verdict),
  };
  const below = activities.map(({ kind, name, from, to, outcome, detail }, i) => ({
    ...spanOf(String(i), `${kind === 'fault' ? 'fault' : 'probe'} ${name}`, from, to),
    parentSpanId: root.spanId,
    attributes: attributesOf({ kind, verdict: outcome, detail }),
    status: statusOf(outcome, detail),
  }));
  const resource = { attributes: [{ key: 'service.name', value: { stringValue: 'aethel-chaos' } }] };
  const scopeSpans = [{ scope: { name: 'aethel-chaos' }, spans: [root, ...below] }];
  return { resourceSpans: [{ resource, scopeSpans }] };
}

/**
 * Sends the trace over HTTP, if the OTEL_EXPORTER_OTLP_* variables name a receiver. One attempt; never throws.
 *
 * @returns why it did not arrive, without the URL and the headers, which may hold secrets; null: sent, or not asked for
 */
export async function sendTrace(trace: object, env: NodeJS.ProcessEnv): Promise<string | null> {
  const base = env['OTEL_EXPORTER_OTLP_ENDPOINT'] ?? '';
  const exact = env['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT'] ?? '';
  if (base === '' && exact === '') return null;
  try {
    const response = await fetch(exact === '' ? `${base.replace(/\/$/, '')}/v1/traces` : exact, {
      method: 'POST',
      headers: { ...headersOf(env['OTEL_EXPORTER_OTLP_HEADERS'] ?? ''), 'content-type': 'application/json' },
      body: JSON.stringify(trace),
      redirect: 'manual',
      signal: AbortSignal.timeout(SEND_TIMEOUT_MS),
    });
    await response.body?.cancel();
    return response.ok ? null : `the receiver answered ${response.status}`;
  } catch (error) {
    const { name, cause } = error as Error & { readonly cause?: { readonly code?: string } };
    return `no answer (${cause?.code ?? name}); check the variables OTEL_EXPORTER_OTLP_*`;
  }
}

function attributesOf(facts: Readonly<Record<string, string>>): readonly object[] {
  return Object.entries(facts).map(([key, stringValue]) => ({
    key: `aethel.${key}`,
    value: { stringValue },
  }));
}

/** An unknown outcome is neither ok nor an error. */
function statusOf(verdict: string, message: string): object {
  if (verdict === 'fail' || verdict === 'error') return { code: STATUS.error, message };
  return { code: verdict === 'pass' ? STATUS.ok : STATUS.unset };
}

/** @param list `name=value,name=value`, with percent-encoded values */
function headersOf(list: string): Readonly<Record<string, string>> {
  const pairs = list.matchAll(/([^=,\s]+)\s*=([^,]*)/g);
  return Object.fromEntries(
    Array.from(pairs, ([, name = '', value = '']) => [name.toLowerCase(), decodeURIComponent(value.trim())]),
  );
}
