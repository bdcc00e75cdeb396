/** Three nodes send their traces to one receiver, which takes nothing but OTLP as its specification says. */
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import { poll } from '../../../chaos/core/util/poll.ts';
import { startProcessCluster, type ProcessCluster } from '../../../gate/cluster/processes/cluster.ts';
import { keyUrl, talk } from '../../../test/support/talk.ts';

const id = (bytes: number): z.ZodString => z.string().regex(new RegExp(`^[0-9a-f]{${2 * bytes}}$`));
const nanos = z.string().regex(/^\d{19}$/);
const attributes = z
  .array(z.strictObject({ key: z.string(), value: z.strictObject({ stringValue: z.string() }) }))
  .default([]);
// Protobuf's JSON mapping allows a sender to omit every field that has its default value.
const none = z.literal(0).optional();
const Span = z.strictObject({
  traceId: id(16),
  spanId: id(8),
  parentSpanId: id(8).optional(),
  name: z.string(),
  kind: z.int().min(1).max(5),
  startTimeUnixNano: nanos,
  endTimeUnixNano: nanos,
  attributes,
  links: z
    .array(
      z.strictObject({
        traceId: id(16),
        spanId: id(8),
        attributes,
        droppedAttributesCount: none,
        flags: z.int(),
      }),
    )
    .default([]),
  flags: z.int(),
  status: z.strictObject({ code: none }).optional(),
  events: z.tuple([]).optional(),
  droppedAttributesCount: none,
  droppedEventsCount: none,
  droppedLinksCount: none,
});
const Message = z.strictObject({
  resourceSpans: z.array(
    z.strictObject({
      resource: z.strictObject({ attributes, droppedAttributesCount: none }),
      scopeSpans: z.array(
        z.strictObject({
          scope: z.strictObject({ name: z.string(), version: z.string() }),
          spans: z.array(Span),
        }),
      ),
    }),
  ),
});
type Received = z.infer<typeof Span> & { readonly from: string };

const spans: Received[] = [];
const complaints: string[] = [];
const receiver = createServer((request, response) => {
  void text(request).then((body) => {
    const message = Message.safeParse(JSON.parse(body));
    if (!message.success) complaints.push(message.error.message);
    for (const { resource, scopeSpans } of message.data?.resourceSpans ?? []) {
      const from = resource.attributes.find(({ key }) => key === 'service.instance.id')?.value.stringValue;
      spans.push(...scopeSpans.flatMap((one) => one.spans.map((span) => ({ ...span, from: from ?? '' }))));
    }
    response.writeHead(message.success && request.url === '/v1/traces' ? 200 : 400).end('{}');
  });
});
let cluster: ProcessCluster;

beforeAll(async () => {
  await new Promise<void>((resolve) => receiver.listen(0, '127.0.0.1', resolve));
  const { port } = receiver.address() as AddressInfo;
  const env = {
    AETHEL_TRACES_URL: `http://127.0.0.1:${port}`,
    AETHEL_TRACES_PERCENT: '100',
    AETHEL_API_INSECURE: 'true',
  };
  cluster = await startProcessCluster({ nodes: 3, runId: `test-${randomUUID()}`, env });
}, 90_000);

afterAll(async () => {
  await cluster?.close();
  receiver.closeAllConnections();
  receiver.close();
});

it('shows a write in one trace, from the answer to the last disk, and in that of the client', async () => {
  const trace = '4bf92f3577b34da6a3ce929d0e0e4736';
  const parent = '00f067aa0ba902b7';
  const headers = { traceparent: `00-${trace}-${parent}-01` };
  const url = keyUrl(cluster.nodes[0]?.url ?? '', 'a secret name');
  const reachesAll = async (): Promise<true | null> =>
    (await talk(`${url}-0?w=3`, 'PUT', { value: 0 })).status === 201 ? true : null;
  expect(await poll(reachesAll, { everyMs: 200, budgetMs: 30_000 })).toBe(true);
  const { status, body } = await talk(`${url}?w=all`, 'PUT', { value: 1 }, headers);
  expect([200, 201]).toContain(status);
  const record = String(body['version']);
  const ours = (): readonly Received[] => spans.filter(({ traceId }) => record.startsWith(traceId));
  await poll(async () => (ours().length === 4 ? true : null), { everyMs: 50, budgetMs: 30_000 });

  expect(complaints).toEqual([]);

  const [write, ...more] = ours().filter(({ name }) => name === 'write');
  const stores = ours().filter(({ name }) => name === 'store');
  expect([more, new Set(stores.map(({ from }) => from)).size]).toEqual([[], 3]);
  expect(stores.every(({ parentSpanId }) => parentSpanId === write?.spanId)).toBe(true);
  expect(new Set(stores.map(({ spanId }) => spanId)).size).toBe(3);
  const links = [expect.objectContaining({ traceId: write?.traceId, spanId: write?.spanId })];
  expect(spans.filter(({ traceId }) => traceId === trace)).toEqual([
    expect.objectContaining({ name: 'write', parentSpanId: parent, from: write?.from, links }),
  ]);
  expect(JSON.stringify(spans)).not.toContain('secret');
}, 60_000);
