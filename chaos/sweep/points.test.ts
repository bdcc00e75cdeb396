import { randomBytes } from 'node:crypto';
import { parseFileCalls } from '../backends/docker/strace.ts';
import { readScenarioFile } from '../core/scenario/file.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import { kill } from '../faults/kill.ts';
import { listMessagePoints, listServicePoints, listSyscallPoints } from './points.ts';
import type { RecordedRequest } from './points.ts';
import { SweepVariants } from './trials.ts';

const NODES = ['api-1', 'api-2', 'db'];
const SERVICES = new Map([
  ['api', ['api-1', 'api-2']],
  ['db', ['db']],
]);
const LAYOUT = { nodes: NODES, servers: ['api-1', 'api-2'], services: SERVICES, ports: ['sql'] };
const TRACE = `write(5</data/wal/0000000000000000-00000000000000a1.wal>
write(5</data/wal/0000000000000001-00000000000000b2.wal>
fdatasync(7</data/db>) = 0
rename("/data/a.tmp", "/data/a") = 0
write(1<pipe:[77]>
write(9<socket:[78]>
write(3</dev/null>
write(4</data/$(reboot)>`;

it('names a message by its link and its first words, whatever its ids and its replica', () => {
  expect(
    aimsOf(
      heard('P\0\0\0\x30\0insert into orders values (17)', 20),
      { ...heard('P\0\0\0\x30\0insert into orders values (a18)', 21), from: 'api-2' },
      heard('*2\r\n$3\r\nget\r\n$4\r\nk-19\r\n', 22),
      heard('*2\r\n$3\r\nget\r\n$1\r\nk\r\n*2\r\n$3\r\nget\r\n', 24),
      heard('Q\0\0\0\x10select target', 23),
    ),
  ).toEqual({
    'api → db: insert into orders': { from: 'api', match: 'insert.*into.*orders' },
    'api → db: get': { from: 'api', match: '\\bget\\b' },
    'api → db: select target': { from: 'api', match: 'select.*target' },
  });
});

it('puts no password, and no whole token, into a name or a pattern', () => {
  const texts = ['AUTH alice sesame', `evalsha ${'9f86d081'.repeat(4)} jobs`];
  expect(aimsOf(...[...texts, ...texts].map((text) => heard(text, 20)))).toEqual({
    'api → db: AUTH': { from: 'api', match: 'AUTH' },
    'api → db: evalsha 9f86d0 jobs': { from: 'api', match: 'evalsha.*9f86d0.*jobs' },
  });
});

it('aims at a handshake with fresh connections, and leaves out what only the closing has caused', () => {
  const [hello, retry] = [heard('HELLO', 0), heard('retry', 30)].map((one) => ({
    ...one,
    isAfterReconnect: true,
  }));
  expect(aimsOf(heard('ping', 50), hello as RecordedRequest, retry as RecordedRequest)).toEqual({
    'api → db: ping': { from: 'api', match: 'ping' },
    'api → db: HELLO (handshake)': { from: 'api', match: 'HELLO', fresh: true },
  });
});

it('names a request of HTTP by its method and its path, whatever its ids and its query', () => {
  const lines = [
    'GET /api/v1/orders/17',
    'GET /api/v1/orders/a18?x=1',
    'GET /api/v1/stock',
    'PUT /api/v1/stock',
  ];
  const aims = aimsOf(...lines.map((line) => heard(`${line} HTTP/1.1\r\n`, 20)));
  expect(Object.values(aims)).toEqual(
    ['GET /api/v1/orders/*', 'GET /api/v1/stock', 'PUT /api/v1/stock'].map((http) => ({ from: 'api', http })),
  );
});

it('names encrypted messages by their size, and counts the sizes that are too rare', () => {
  const encrypted = Array.from({ length: 4 }, (_, i) => ({
    ...heard(String(randomBytes(200)), 10 + i),
    bytes: i < 3 ? 200 : 201,
  }));
  expect(listMessagePoints(encrypted, LAYOUT).omittedCount).toBe(1);
  expect(aimsOf(...encrypted)).toEqual({ 'api → db: 200 bytes': { from: 'api', bytes: 200 } });
});

it('finds the calls on data files, with a pattern for the numbers in their names', () => {
  expect(parseFileCalls(TRACE)).toEqual([
    { call: 'write', file: '/data/wal/*.wal' },
    { call: 'fdatasync', file: '/data/db' },
    { call: 'rename', file: '/data/a.tmp' },
  ]);
});

it('makes of each trial a step that a scenario takes', () => {
  const { points } = listMessagePoints([heard('HELLO', 0), heard('ping', 50)], LAYOUT);
  const variants = new SweepVariants(BUILT_IN_FAULTS);
  const trials = variants.createTrials([
    ...points,
    ...listServicePoints(LAYOUT),
    ...listSyscallPoints('db', parseFileCalls(TRACE)),
  ]);
  expect(trials).toHaveLength(2 * 5 + 2 * 5 + 3 * 3);
  const source = JSON.stringify({ name: 'all', steps: trials.map((trial) => variants.toStep(trial, 0)) });
  const target = { createLayout: () => LAYOUT, faults: BUILT_IN_FAULTS, workloads: [] };
  expect(readScenarioFile('all.yml', target, null, source).name).toBe('all');
});

it('tries the variants that a new kind of fault declares, after those with a rank', () => {
  const sweepVariants = {
    'cold-start': { point: 'service', description: 'it is rebooted', holdMs: 500 },
  } as const;
  const variants = new SweepVariants([{ ...kill, name: 'reboot', sweepVariants }, kill]);

  const trials = variants.createTrials(listServicePoints(LAYOUT)).filter(({ point }) => point.name === 'db');

  expect(trials.map((trial) => variants.toStep(trial, 0))).toEqual([
    { kill: 'db', for: '0s' },
    { kill: 'db', for: '4s' },
    { reboot: 'db', for: '0.5s' },
  ]);
});

function heard(text: string, index: number): RecordedRequest {
  return { from: 'api-1', to: 'db', role: 'sql', text, bytes: text.length, index, isAfterReconnect: false };
}

function aimsOf(...all: readonly RecordedRequest[]): object {
  return Object.fromEntries(listMessagePoints(all, LAYOUT).points.map(({ name, aim }) => [name, aim]));
}
