import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect, Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { apiServer, type ApiOptions } from '../../../test/support/api-server.ts';
import { useClosables } from '../../../test/support/closables.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { call, eventually } from '../../test/support/http-client.ts';
import { AdmissionControl } from './admission-control.ts';
import { Backpressure } from './backpressure.ts';
import type { HttpServer } from '../server/server.ts';

const { jest } = import.meta;

const ONE_AT_A_TIME = { capacity: 1, maxQueueLength: 1, maxWaitMs: 60_000 };
const LARGE = 'v'.repeat(20_000);
const servers = useClosables<HttpServer>();

it.each(['uploads', 'largeWrites'])(
  'delays a large write, and refuses the next, while %s is full',
  async (pool) => {
    const { api, put } = await serve({ [pool]: ONE_AT_A_TIME });
    const answers = ['a', 'b', 'c'].map((key) => put(key, LARGE));
    expect(await Promise.race(answers)).toMatchObject({ status: 503, headers: { 'retry-after': '1' } });
    expect(api.begun).toBe(1);
    answers.push(put('small', 'v'));
    await eventually(() => api.begun === 2);
    api.disk.resolve();
    expect((await Promise.all(answers)).filter(({ status }) => status === 201)).toHaveLength(3);
    expect(api.values.size).toBe(3);
  },
);

it('counts a small write until it ends, also after its client has hung up', async () => {
  const { api, put, port } = await serve({ smallWrites: { ...ONE_AT_A_TIME, maxQueueLength: 0 } });
  const client = send(port, 11, '{"value":1}');
  await eventually(() => api.begun === 1);
  client.resetAndDestroy();
  expect((await call(port, 'DELETE', '/api/lattice/state/k')).status).toBe(503);
  api.disk.resolve();
  expect((await put('later', 'v')).status).toBe(201);
});

it('gets back the memory of clients that hang up while they send or wait', async () => {
  const { api, put, port, requests } = await serve({ uploads: ONE_AT_A_TIME });
  api.disk.resolve();
  const sending = send(port, 50_000, LARGE);
  await eventually(() => requests[0]?.readableDidRead === true);
  const waiting = send(port, 50_000, LARGE);
  await eventually(() => requests[1]?.isPaused() === true);
  waiting.resetAndDestroy();
  await eventually(() => requests[1]?.destroyed === true);
  sending.resetAndDestroy();
  await eventually(() => requests[0]?.destroyed === true);
  expect((await put('k', LARGE)).status).toBe(201);
});

it('gets back the memory of writes that fail', async () => {
  const { api, put, port } = await serve({ uploads: ONE_AT_A_TIME, largeWrites: ONE_AT_A_TIME });
  api.disk.resolve();
  expect((await call(port, 'PUT', '/api/lattice/state/k', { body: LARGE })).status).toBe(400);
  api.failure = new Error('broken');
  expect((await put('k', LARGE)).status).toBe(500);
  api.failure = null;
  expect((await put('k', LARGE)).status).toBe(201);
});

it('refuses stalled uploads when another large write waits for their memory', async () => {
  const { api, put, port, requests } = await serve({});
  api.disk.resolve();
  const stalled = Array.from({ length: 32 }, () => send(port, 1_048_576, LARGE));
  const answer = Promise.race(stalled.map((socket) => once(socket, 'data')));
  await eventually(() => requests.filter((request) => request.readableDidRead).length === 32);
  expect((await put('other', LARGE)).status).toBe(201);
  expect(String(await answer)).toMatch(/^HTTP\/1.1 503 /);
  for (const socket of stalled) socket.destroy();
}, 30_000);

describe('an upload that holds all the memory', () => {
  beforeEach(() => {
    jest.useFakeTimers({ doNotFake: ['nextTick'] });
  });
  afterEach(() => {
    jest.useRealTimers();
  });

  it.each([
    ['may stall while nobody waits', 0, false, 'written'],
    ['keeps it at a steady pace while another waits', 4_000, true, 'written'],
    ['loses it at a trickle while another waits', 100, true, 'refused'],
  ])('%s', async (_claim, bytesPerSecond, isContended, outcome) => {
    const upload = uploader();
    const first = upload();
    const second = isContended ? upload() : null;
    for (let seconds = 0; seconds < 20; seconds += 1) {
      first.body.write(' '.repeat(bytesPerSecond));
      await jest.advanceTimersByTimeAsync(1_000);
    }
    first.body.end('1');
    second?.body.end('1');
    expect(await first.outcome).toBe(outcome);
    expect(await second?.outcome).not.toBe('refused');
    expect(jest.getTimerCount()).toBe(0);
  });
});

/** @returns a function that begins a chunked upload. All uploads share memory for one */
function uploader() {
  const admission = new AdmissionControl({ pools: { uploads: ONE_AT_A_TIME } });
  const backpressure = new Backpressure(admission, 100_000);
  return () => {
    const socket = new Socket();
    admission.connections.add(socket);
    const body = Object.assign(new PassThrough(), {
      socket,
      headers: { 'content-type': 'application/json' },
    });
    body.write(' '.repeat(5_000));
    const written = backpressure.admitWriteWithBody(
      body as unknown as IncomingMessage,
      1,
      async () => undefined,
    );
    return {
      body,
      outcome: written.then(
        () => 'written',
        () => 'refused',
      ),
    };
  };
}

class StalledLattice extends FakeLattice {
  readonly disk = Promise.withResolvers<void>();
  begun = 0;

  override async write(...write: Parameters<FakeLattice['write']>): ReturnType<FakeLattice['write']> {
    this.begun += 1;
    await this.disk.promise;
    return super.write(...write);
  }
}

async function serve(pools: NonNullable<ApiOptions['pools']>) {
  const api = new StalledLattice();
  const requests: IncomingMessage[] = [];
  const server = apiServer({ api, onRequestStart: (request) => requests.push(request) }, { pools });
  servers.push(server);
  const port = await server.listen();
  const put = (key: string, value: string) =>
    call(port, 'PUT', `/api/lattice/state/${key}`, { body: { value } });
  return { api, put, port, requests };
}

/** Sends a PUT whose body may be shorter than it announces. */
function send(port: number, length: number, body: string): Socket {
  const socket = connect(port, '127.0.0.1');
  const headers = `Host: localhost\r\nContent-Type: application/json\r\nContent-Length: ${length}`;
  socket.write(`PUT /api/lattice/state/k HTTP/1.1\r\n${headers}\r\n\r\n${body}`);
  return socket;
}
