/**
 * Five replicas under docker compose, and what operators do to them later, while clients
 * write. The tests are the steps of one story. After each, every replica must have every acknowledged write.
 * It uses the ports 8440 to 8455 of 127.0.0.1.
 */
import { Lab } from 'aethel-chaos';
import 'aethel-chaos/jest';
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { ensureNodeImage } from '../../gate/cluster/containers/image.ts';
import { keyUrl, talk } from '../support/talk.ts';
import { audit } from './audit.ts';
import { Checkout } from './checkout.ts';
import type { Replica } from './checkout.ts';
import { docker, linesOf } from '../../chaos/test/support/docker.ts';
import { freshWrites, Writer } from './writer.ts';

const REPLICAS = 5;
const { signal } = new AbortController();

const first = new Checkout(8440);
const second = new Checkout(8448);
const byOne = new Writer(first.urls, '1');
const byMost = new Writer(first.urls, 'majority');
const writers = [byOne, byMost];
let identities: readonly string[] = [];

beforeAll(async () => {
  await ensureNodeImage(await connectEngine(), console.log, signal);
  await Promise.all([first.open(), second.open()]);
  await first.up(REPLICAS);
  identities = idsOf(await first.replicas(REPLICAS));
  for (const writer of writers) writer.token = await first.token();
});
beforeEach(resumeWriters);
afterAll(() => Promise.all([pauseWriters(), first.close(), second.close()]));

it('takes writes only with the token that compose made', async () => {
  const [replica] = await first.replicas(REPLICAS);
  expect(byOne.token).not.toBe('');
  expect(await talk(keyUrl(replica?.url ?? '', 'stranger'), 'PUT', { value: 1 })).toMatchObject({
    status: 401,
  });
  await expectWhole();
});

it('keeps everything through down and up', async () => {
  await first.compose('down');
  await first.up(REPLICAS);
  await expectWhole();
});

it('scales from 5 to 3 to 2 and back', async () => {
  await first.up(3);
  expect(await freshWrites([byMost], signal)).toBeNull();
  await first.up(2);
  const replicas = await first.replicas(2);
  expect(slotsOf(replicas)).toEqual([0, 1]);
  const write = await talk(keyUrl(replicas[0]?.url ?? '', 'minority'), 'PUT', { value: 1 }, byOne.headers);
  expect(write.status).toBe(202);
  await first.up(REPLICAS);
  await expectWhole();
});

it('goes on alone after up without --scale, also through down and up', async () => {
  await first.up();
  const alone = await first.replicas(1);
  const before = acknowledged();
  expect(await freshWrites([byOne], signal)).toBeNull();
  await pauseWriters();
  await first.compose('down');
  await first.up();
  const again = await first.replicas(1);
  expect(idsOf(again)).toEqual(idsOf(alone));
  // What the others acknowledged before they left may not have reached it.
  const written = new Map([...acknowledged()].filter(([key]) => !before.has(key)));
  expect(await audit(urlsOf(again), written, signal, byOne.headers)).toBeNull();
  resumeWriters();
  await first.up(REPLICAS);
  await expectWhole();
});

it('changes to another image', async () => {
  const image = await first.retag();
  await first.up(REPLICAS);
  const images = await linesOf(['inspect', '-f', '{{.Config.Image}}', ...(await first.containers())]);
  expect(images).toEqual(Array(REPLICAS).fill(image));
  await expectWhole();
});

it('comes back by its restart policy after kill -9 of all', async () => {
  const key = '/api/lattice/state/{{key}}';
  const headers = { ...byOne.headers, 'content-type': 'application/json' };
  await using lab = await Lab.containers({ node: await first.containers() })
    .use({
      services: { node: { ports: { http: 8000 }, ready: { http: 'GET /ready' } } },
      clients: { port: 'http', every: '500ms', timeout: '5s' },
      adapter: {
        read: { http: `GET ${key}`, headers, value: '^200 .*?"value":"([^"]*)"', missing: '^404 ' },
        write: { http: `PUT ${key}`, headers, body: '{"value": "{{value}}"}', refused: '^4' },
      },
    })
    .start();
  await lab.run([{ crash: 'all' }]);
  await expect(lab).toPass();
  await expectWhole();
});

it('comes back by up after docker kill of all', async () => {
  await docker(['kill', ...(await first.containers())]);
  await first.up(REPLICAS);
  await expectWhole();
});

it('shares nothing with a second checkout, whose down -v leaves it alone', async () => {
  const owned = async () => new Set([...(await first.containers()), ...(await first.volumes())]);
  const before = await owned();
  await second.up(1);
  expect(await second.replicas(1)).toMatchObject([{ status: { state_size: 0 } }]);
  await second.compose('down', '-v');
  expect(await owned()).toEqual(before);
  await expectWhole();
});

it('deletes its volumes with down -v', async () => {
  await pauseWriters();
  await first.compose('down', '-v');
  expect(await first.volumes()).toEqual([]);
});

/** The same replicas run in their slots, take writes with both quorums, and lack nothing. */
async function expectWhole(): Promise<void> {
  const replicas = await first.replicas(REPLICAS);
  expect(slotsOf(replicas)).toEqual([...Array(REPLICAS).keys()]);
  expect(idsOf(replicas)).toEqual(identities);
  expect(await freshWrites(writers, signal)).toBeNull();
  await pauseWriters();
  expect(await audit(urlsOf(replicas), acknowledged(), signal, byOne.headers)).toBeNull();
}

function resumeWriters(): void {
  for (const writer of writers) writer.start();
}

async function pauseWriters(): Promise<void> {
  for (const writer of writers) await writer.pause();
}

function acknowledged(): ReadonlyMap<string, string> {
  return new Map(writers.flatMap((writer) => [...writer.acknowledged]));
}

function urlsOf(replicas: readonly Replica[]): readonly string[] {
  return replicas.map(({ url }) => url);
}

function idsOf(replicas: readonly Replica[]): readonly string[] {
  return replicas.map(({ status }) => status.peer_id).toSorted();
}

function slotsOf(replicas: readonly Replica[]): readonly number[] {
  return replicas.map(({ status }) => status.slot ?? -1).toSorted((a, b) => a - b);
}
