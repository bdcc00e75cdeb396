import { createServer } from 'node:http';
import type { IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { z } from 'zod';
import { Verdict } from '../kernel/verdict.ts';
import { courseOf } from './activities.ts';
import { journalOf } from './journal.ts';
import type { Results } from './results.ts';
import { sampleProofs, sampleResults, sampleTimeline } from '../../test/support/lab/sample-results.ts';
import { sendTrace, traceOf } from './trace.ts';

const course = (change: Partial<Results> = {}) =>
  courseOf({ ...sampleResults(), ...change }, sampleProofs(), sampleTimeline().bands);

describe('the course of a run', () => {
  it('has its faults and probes in order, and passes only what is known to hold', () => {
    expect(course().activities.map(({ kind, from, to, outcome }) => [kind, from, to, outcome])).toEqual([
      ['fault', 5_000, 10_000, 'pass'],
      ['evidence', 5_000, 5_000, 'unknown'],
      ['time', 5_000, 5_989, 'pass'],
      ['time', 5_000, 5_380.2, 'pass'],
      ['time', 9_000, 15_000, 'fail'],
      ['claim', 15_000, 15_000, 'fail'],
      ['claim', 15_000, 15_000, 'pass'],
      ['claim', 15_000, 15_000, 'unknown'],
    ]);
  });

  it('ends after its last activity, also where simulated time has outrun the machine', () => {
    expect(course({ tookMs: 100 }).end).toBe(10_000);
  });
});

describe('the journal', () => {
  /** All that the Chaos Toolkit's specification demands with MUST. */
  const times = { start: z.iso.datetime(), end: z.iso.datetime(), duration: z.number().min(0) };
  const Activity = z.looseObject({
    type: z.enum(['action', 'probe']),
    name: z.string(),
    provider: z.object({ type: z.literal('process'), path: z.string() }),
  });
  const Probe = Activity.extend({ type: z.literal('probe'), tolerance: z.boolean() });
  const Result = z.object({
    activity: Activity,
    status: z.enum(['succeeded', 'failed']),
    output: z.string().nullable(),
    ...times,
  });
  const State = z.object({
    steady_state_met: z.boolean(),
    probes: z.array(Result.extend({ activity: Probe, tolerance_met: z.boolean() })),
  });
  const Journal = z.object({
    experiment: z.object({
      title: z.string(),
      description: z.string(),
      'steady-state-hypothesis': z.object({ title: z.string(), probes: z.array(Probe) }),
      method: z.array(Activity),
    }),
    status: z.enum(['completed', 'failed', 'aborted', 'interrupted']),
    deviated: z.boolean(),
    steady_states: z.object({ after: State.optional() }),
    run: z.array(Result),
    rollbacks: z.array(Result),
    ...times,
  });

  it('has faults as actions, and claims as its hypothesis', () => {
    const journal = Journal.parse(journalOf(course()));
    expect(journal).toMatchObject({ status: 'failed', deviated: true, duration: 15 });
    expect(journal.run[0]).toMatchObject({
      activity: { type: 'action', name: 'P2P cut' },
      start: '2026-01-01T12:00:05.000Z',
      duration: 5,
    });
    const { after } = journal.steady_states;
    expect(after?.steady_state_met).toBe(false);
    expect(after?.probes.map((probe) => probe.tolerance_met)).toEqual([false, true, false]);
  });

  it('is completed only for a pass, and meets no hypothesis that was not judged', () => {
    const journals = Verdict.options.map((verdict) => Journal.parse(journalOf(course({ verdict }))));
    expect(Verdict.options.filter((_, i) => journals[i]?.status === 'completed')).toEqual(['pass']);
    expect(Journal.parse(journalOf(course({ checks: [] }))).steady_states).toEqual({});
  });
});

describe('the trace', () => {
  const id = (bytes: number) => z.string().regex(new RegExp(`^[0-9a-f]{${2 * bytes}}$`));
  const Span = z.object({
    traceId: id(16),
    spanId: id(8),
    parentSpanId: id(8).optional(),
    name: z.string(),
    startTimeUnixNano: z.string(),
    endTimeUnixNano: z.string(),
    status: z.object({ code: z.int() }),
  });
  const Scope = z.object({ spans: z.array(Span) });
  const Trace = z.object({ resourceSpans: z.tuple([z.object({ scopeSpans: z.tuple([Scope]) })]) });

  it('has one span for the experiment, and one below it for each fault and probe', () => {
    const { spans } = Trace.parse(traceOf(course())).resourceSpans[0].scopeSpans[0];
    const [root, ...below] = spans;
    expect(root?.name).toBe('experiment p2p-cut');
    expect(new Set(spans.map(({ spanId }) => spanId)).size).toBe(9);
    for (const span of below)
      expect(span).toMatchObject({ traceId: root?.traceId, parentSpanId: root?.spanId });
    expect(below[0]).toMatchObject({
      name: 'fault P2P cut',
      startTimeUnixNano: '1767268805000000000',
      endTimeUnixNano: '1767268810000000000',
    });
    expect(spans.map(({ status }) => status.code)).toEqual([2, 1, 0, 1, 1, 2, 2, 1, 0]);
  });

  it('goes where the variables say, and a failure tells no secret', async () => {
    const heard: { url: string | undefined; headers: IncomingHttpHeaders; body: unknown }[] = [];
    const receiver = createServer((request, response) => {
      void json(request).then((body) => {
        heard.push({ url: request.url, headers: request.headers, body });
        response.writeHead(request.url === '/v1/traces' ? 200 : 404, { connection: 'close' }).end('{}');
      });
    });
    await new Promise<void>((resolve) => receiver.listen(0, '127.0.0.1', resolve));
    const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
    const trace = traceOf(course());
    const env = {
      OTEL_EXPORTER_OTLP_ENDPOINT: url,
      OTEL_EXPORTER_OTLP_HEADERS: 'Authorization=Basic%20YQ==',
    };
    try {
      expect(await sendTrace(trace, {})).toBeNull();
      expect(await sendTrace(trace, env)).toBeNull();
      expect(heard).toMatchObject([
        { headers: { authorization: 'Basic YQ==', 'content-type': 'application/json' }, body: trace },
      ]);
      const elsewhere = { ...env, OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${url}elsewhere` };
      expect(await sendTrace(trace, elsewhere)).toBe('the receiver answered 404');
      const wrong = { OTEL_EXPORTER_OTLP_ENDPOINT: url.replace('//', '//me:secret@') };
      expect(await sendTrace(trace, wrong)).toMatch(/^no answer(?!.*secret)/);
    } finally {
      receiver.close().closeAllConnections();
    }
  });
});
