import { randomBytes } from 'node:crypto';
import { parseFileCalls } from '../../backends/docker/strace.ts';
import type { PointTrait, StepFields } from '../../core/variants.ts';
import { SERVER_ERRORS } from '../../core/wire-protocol.ts';
import { readScenarioFile } from '../../core/scenario/file.ts';
import { BUILT_IN_FAULTS } from '../../faults/index.ts';
import { kill } from '../../faults/kill.ts';
import type { RecordedRequest } from './message-types.ts';
import {
  listApplicationServices,
  listClosedLinkPoints,
  listLinkPoints,
  listMessagePoints,
  listServicePoints,
  listSyscallPoints,
  listUnparsedLinks,
} from './points.ts';
import { listRacePoints } from './race-points.ts';
import { createObservedStartPoint, listStartUpPoints } from './start-up-points.ts';
import {
  createParsedRequest,
  createRequest,
  createWrite,
  LAYOUT,
} from '../../test/support/recorded-requests.ts';
import type { Trial } from '../trial.ts';
import type { FaultPoint } from './points.ts';
import { matchesPointPattern } from './point-names.ts';
import { SweepVariants } from './catalogue.ts';
import { getMainStep, getPoint } from '../trial.ts';

const FAST_PACE = { messageIntervalMs: 0, latencyLimitMs: 0 };
const VARIANTS = new SweepVariants(BUILT_IN_FAULTS);
const TRACE = `write(5</data/wal/0000000000000000-00000000000000a1.wal>
write(5</data/wal/0000000000000001-00000000000000b2.wal>
fdatasync(7</data/db>) = 0
rename("/data/a.tmp", "/data/a") = 0
write(1<pipe:[77]>
write(9<socket:[78]>
write(3</dev/null>
write(4</data/$(reboot)>
write(6</data/input-17>
--- second trace ---
write(5</data/wal/0000000000000001-00000000000000b2.wal>
write(6</data/input-18>`;

it('names a message by its link and its first words, whatever its ids and its replica', () => {
  expect(
    listAimsByPoint(
      createRequest('P\0\0\0\x30\0insert into orders values (17)', 20),
      { ...createRequest('P\0\0\0\x30\0insert into orders values (a18)', 21), from: 'api-2' },
      createRequest('*2\r\n$3\r\nget\r\n$4\r\nk-19\r\n', 22),
      createRequest('*2\r\n$3\r\nget\r\n$1\r\nk\r\n*2\r\n$3\r\nget\r\n', 24),
      createRequest('Q\0\0\0\x10select target', 23),
    ),
  ).toEqual({
    'api → db: insert into orders': { from: 'api', match: 'insert.*into.*orders' },
    'api → db: get': { from: 'api', match: '\\bget\\b' },
    'api → db: select target': { from: 'api', match: 'select.*target' },
  });
});

it('puts no password, token or mail address into a name or a pattern', () => {
  const texts = ['AUTH alice sesame', `evalsha ${'9f86d081'.repeat(4)} jobs`, 'RCPT TO:<info@shop.test>'];
  expect(listAimsByPoint(...[...texts, ...texts].map((text) => createRequest(text, 20)))).toEqual({
    'api → db: AUTH': { from: 'api', match: 'AUTH' },
    'api → db: evalsha •••••• jobs': { from: 'api', match: String.raw`evalsha.*\b\w{20,}\b.*jobs` },
    'api → db: RCPT •••• ••••': { from: 'api', match: String.raw`RCPT.*\b\w{4}\b.*\b\w{4}\b` },
  });
});

it('aims at a handshake with fresh connections, and leaves out what only the closing has caused', () => {
  const [hello, retry] = [createRequest('HELLO', 0), createRequest('retry', 30)].map((one) => ({
    ...one,
    isAfterReconnect: true,
  }));
  expect(
    listAimsByPoint(createRequest('ping', 50), hello as RecordedRequest, retry as RecordedRequest),
  ).toEqual({
    'api → db: ping': { from: 'api', match: 'ping' },
    'api → db: HELLO (handshake)': { from: 'api', match: 'HELLO', fresh: true },
  });
});

it('takes the names of a known protocol, and tries the writes first', () => {
  const read = createParsedRequest('SELECT FROM stock');
  const write = createParsedRequest('INSERT INTO orders', { kind: 'write' }, 1);

  expect(Object.entries(listAimsByPoint(read, read, write))).toEqual([
    ['api → db: INSERT INTO orders', { from: 'api', request: 'INSERT INTO orders' }],
    ['api → db: SELECT FROM stock', { from: 'api', request: 'SELECT FROM stock' }],
  ]);
});

// This is the case R08, in which the nonces of logins became points.
it('gives the login of a known protocol one point, whose name does not depend on the recording', () => {
  const logins = ['nonceA', 'nonceB'].map((text, connection) => ({
    ...createParsedRequest('login', { kind: 'handshake' }, 1),
    text,
    connection,
  }));
  const expectedAims = { 'api → db: login': { from: 'api', request: 'login', fresh: true } };

  expect(listAimsByPoint(...logins)).toEqual(expectedAims);
  expect(listAimsByPoint(...logins.map((login) => ({ ...login, isAfterReconnect: true })))).toEqual(
    expectedAims,
  );
});

it('replaces secrets, and ids without digits, in the path of an HTTP request', () => {
  const userRoutes = ['ann', 'bob', 'eve', 'joe'].map((user) => `GET /users/${user}/orders`);
  const routes = [...userRoutes, 'GET /users/me/orders', 'GET /users/me/orders', 'PUT /hooks/qwertz'];

  expect(Object.values(listAimsByPoint(...routes.map((route) => createParsedRequest(route))))).toEqual(
    ['GET /users/*/orders', 'GET /users/me/orders', 'PUT /hooks/••••••'].map((http) => ({
      from: 'api',
      http,
    })),
  );
});

it('tries only the errors that suit a request', () => {
  const errors = ['deadlock', 'serialization-failure', 'cancelled'] as const;
  const requests = [
    createParsedRequest('SELECT', { errors }),
    createParsedRequest('UPDATE a', { kind: 'write', errors: [...errors, 'read-only'] }),
  ];

  expect(listVariantsByPoint(listMessagePoints(requests, LAYOUT).points)).toEqual({
    'api → db: SELECT': 'lose-response lose close cancelled slow reconnect half stall',
    'api → db: UPDATE a': 'lose-response lose close cancelled slow deadlock reconnect read-only half stall',
  });
});

it('lists the links whose protocol is unknown', () => {
  expect(listUnparsedLinks([createParsedRequest('GET')], LAYOUT)).toEqual([]);
  expect(listUnparsedLinks([createRequest('\x17\x03\x03', 20)], LAYOUT)).toEqual(['api → db']);
});

it('gives a real host trials only if all its requests are known to be safe', () => {
  const layout = { ...LAYOUT, realHosts: ['db'] };
  const read = createParsedRequest('GET /rates');
  const listPoints = (...requests: RecordedRequest[]) => [
    ...listMessagePoints(requests, layout).points,
    ...listLinkPoints(requests, layout),
  ];

  expect(listPoints(read)).toHaveLength(2);
  expect(listPoints(read, createParsedRequest('POST /charges', { kind: 'write' }))).toEqual([]);
  expect(listPoints(read, createRequest('encrypted', 20))).toEqual([]);
});

it('names encrypted messages by their size, and counts the sizes that are too rare', () => {
  const encrypted = Array.from({ length: 4 }, (_, i) => ({
    ...createRequest(String(randomBytes(200)), 10 + i),
    bytes: i < 3 ? 200 : 201,
  }));
  expect(listMessagePoints(encrypted, LAYOUT).omittedCount).toBe(1);
  expect(listAimsByPoint(...encrypted)).toEqual({ 'api → db: 200 bytes': { from: 'api', bytes: 200 } });
});

it('does not count on a size that a single new connection has sent', () => {
  const requests = [0, 20, 21, 22].map((index) => ({
    ...createRequest('\x17\x03\x03', index),
    bytes: index === 0 ? 300 : 200,
  }));

  expect(listPointsWith('may-not-recur', listMessagePoints(requests, LAYOUT).points)).toEqual([
    'api → db: 300 bytes (handshake)',
  ]);
});

it('aims at the first message of a handshake, because the next one may arrive separately', () => {
  const handshake = createRequest(
    '*2\r\n$5\r\nhello\r\n$1\r\n3\r\n*2\r\n$6\r\nclient\r\n$7\r\nSETINFO\r\n',
    0,
  );

  const aims = listAimsByPoint({ ...handshake, isAfterReconnect: true }, createRequest('get', 20));

  expect(aims).toMatchObject({ 'api → db: hello client SETINFO (handshake)': { match: 'hello' } });
});

it('gives one name to the logins of all connections, whatever their nonces', () => {
  const nonces = ['pHKnNfznqXBiC+ntitlKHsvs', 'zzQkWmeoPa/RvvTbnsa', 'z/QGTiVY1Ra3/MFNW/Azx+zEPQx1'];
  const logins = nonces.map((nonce, connection) => ({
    ...createRequest(`p\0\0\0\x37SCRAM-SHA-256\0\0\0\0 n,,n=*,r=${nonce}`, 1),
    connection,
  }));

  expect(Object.keys(listAimsByPoint(...logins))).toEqual(['api → db: SHA']);
});

it('keeps the text of a query for the report, unless it may contain a secret', () => {
  const requests = [
    createRequest('Q\0\0\0\x10select name\nfrom users', 20),
    createRequest('update users set password = x', 21),
    createRequest('c=biws,p=nvkzL4z0QzXsNJ7VvlFko4gXdsTDHkXUL7I0yaRbJeo=', 22),
  ];

  expect(listMessagePoints(requests, LAYOUT).points.map((point) => point.example)).toEqual([
    'Q select name from users',
    undefined,
    undefined,
  ]);
});

it('finds the calls on data files, with a pattern for the numbers in their names', () => {
  expect(parseFileCalls(TRACE)).toEqual([
    { call: 'write', file: '/data/wal/*.wal', hasStableName: true },
    { call: 'fdatasync', file: '/data/db', hasStableName: true },
    { call: 'rename', file: '/data/a.tmp', hasStableName: true },
    { call: 'write', file: '/data/input*', hasStableName: false },
  ]);
});

it('counts a file that gets a new name for each write, and gives it no point', () => {
  const { points, omittedCount } = listSyscallPoints('db', parseFileCalls(TRACE));

  expect([points.length, omittedCount]).toEqual([3, 1]);
});

it('tries faults of the response only if there is one, and error statuses only on HTTP', () => {
  const requests = [
    { ...createRequest('goodbye', 20), response: 'none' as const },
    createParsedRequest('GET /stock'),
    { ...createParsedRequest('GET /events'), response: 'partial' as const },
  ];

  expect(listVariantsByPoint(listMessagePoints(requests, LAYOUT).points)).toEqual({
    'api → db: goodbye': 'lose reconnect',
    'api → db: GET /stock':
      'lose-response lose status-503 close slow reconnect status-500 status-429 half stall no-response',
    'api → db: GET /events': 'lose-response lose status-503 slow reconnect status-500 status-429 half stall',
  });
});

it('freezes each replica for long, and takes down only the services that others connect to', () => {
  const layout = { ...LAYOUT, services: new Map([...LAYOUT.services, ['worker', ['worker']]]) };
  const requests = [createRequest('ping', 20), { ...createRequest('ping', 20), from: 'worker' }];

  expect(
    listVariantsByPoint([...listServicePoints(requests, layout), ...listLinkPoints(requests, layout)]),
  ).toEqual({
    'api-1': 'kill move away stop freeze long-outage long-freeze',
    'api-2': 'long-freeze',
    db: 'kill move away stop freeze long-outage long-freeze',
    worker: 'kill stop freeze long-freeze',
    'api, worker → db': 'half-open refuse',
  });
});

it('disturbs the dependencies, the first messages and the writes of a starting application', () => {
  const laterRequests = [createRequest('select stock', 20)];
  const laterPoints = listMessagePoints(laterRequests, LAYOUT).points;
  const recording = {
    requests: [createRequest('create table orders', 2), ...laterRequests],
    firstCallRequests: laterRequests,
    fileCalls: parseFileCalls(TRACE),
  };

  const { points } = listStartUpPoints('api', recording, laterPoints, LAYOUT);

  expect(listApplicationServices(laterRequests, LAYOUT)).toEqual(['api']);
  expect(toSteps(points)).toEqual([
    { 'start-up': 'api', late: 'db' },
    { 'start-up': 'api', to: 'db', match: 'create.*table.*orders', lose: 'response' },
    { 'start-up': 'api', call: 'fdatasync', file: '/data/db' },
    { 'start-up': 'api', call: 'rename', file: '/data/a.tmp' },
  ]);
});

it('gives every one of 300 kinds of statement a point', () => {
  const requests = Array.from({ length: 300 }, (_, index) => createParsedRequest(`SELECT FROM t${index}`));

  expect(listMessagePoints(requests, LAYOUT)).toMatchObject({ points: { length: 300 }, omittedCount: 0 });
});

it('disturbs any request on a link whose encrypted messages all differ in size', () => {
  const requests = [200, 201, 202].map((bytes) => ({ ...createRequest('\x17\x03\x03', 20), bytes }));

  expect(listAimsByPoint(...requests)).toEqual({ 'api → db: any request': { from: 'api' } });
});

it("tells a framework's polling from the work of the application", () => {
  const repeat = (request: RecordedRequest): readonly RecordedRequest[] => [request, request, request];
  const layout = { ...LAYOUT, services: new Map([...LAYOUT.services, ['worker', ['worker']]]) };
  const requests = [
    { ...createParsedRequest('POST /orders'), from: 'test', to: 'api-1' },
    ...repeat(createParsedRequest('INCR', { kind: 'write' })),
    ...repeat({ ...createParsedRequest('PING'), isBetweenCalls: true }),
    ...repeat({ ...createParsedRequest('BRPOP', { kind: 'write' }), from: 'worker' }),
    ...repeat({ ...createParsedRequest('COMMIT', { kind: 'other' }), from: 'worker' }),
    createParsedRequest('GET /rates'),
  ];

  const { points } = listMessagePoints(requests, layout);

  expect(listPointsWith('polling', points)).toEqual(['worker → db: BRPOP', 'api → db: PING']);
  expect(listPointsWith('outside', points)).toEqual(['api → db: GET /rates']);
  expect(listPointsWith('may-time-out', points)).toEqual([
    'api → db: INCR',
    'worker → db: COMMIT',
    'api → db: GET /rates',
  ]);
});

it('notices the write that records a call or a mail of the same node', () => {
  const round = [
    'api-1 INSERT',
    'api-1 POST /charges',
    'api-2 DELETE',
    'api-1 UPDATE',
    'api-2 message',
    'api-2 SET',
  ];
  const requests = [...round, ...round].map((line, at) => ({
    ...createParsedRequest(line.slice(6), { kind: 'write' }),
    from: line.slice(0, 5),
    at,
  }));

  const { points } = listMessagePoints(requests.toReversed(), LAYOUT);

  expect(listPointsWith('follows-call', points).toSorted()).toEqual(['api → db: SET', 'api → db: UPDATE']);
});

it('disturbs the requests to a mock, but does not test the mock itself', () => {
  const layout = { ...LAYOUT, mocks: ['db'] };
  const requests = [
    createParsedRequest('POST /charges'),
    { ...createParsedRequest('POST /hooks'), from: 'db', to: 'api-1' },
  ];
  const points = [...listMessagePoints(requests, layout).points, ...listServicePoints(requests, layout)];

  expect(points.map(({ name }) => name)).toEqual(['api → db: POST /charges', 'api-1', 'api-2']);
  expect(listApplicationServices(requests, layout)).toEqual(['api']);
});

it('tries a failover only on a server that gets writes', () => {
  const write = createParsedRequest('SET', { kind: 'write', errors: ['read-only'] });

  expect(listVariantsByPoint(listLinkPoints([write], LAYOUT))).toEqual({
    'api → db': 'failover half-open refuse',
  });
});

it.each([
  [createParsedRequest('GET /settings'), { http: 'GET /settings' }],
  [createRequest('\x16\x03\x01', 0), {}],
])('disturbs a request that a service sends only for the first calls', (request, filters) => {
  const recording = { requests: [], firstCallRequests: [request], fileCalls: [] };

  const [step] = toSteps(listStartUpPoints('api', recording, [], LAYOUT).points);

  expect(step).toEqual({ 'start-up': 'api', to: 'db', ...filters, during: 'first-calls', lose: 'response' });
});

it('does not count on a request that has only followed the closing of the connections', () => {
  const requests = [
    createParsedRequest('BRPOP'),
    ...[createParsedRequest('AUTH', { kind: 'handshake' }, 0), createParsedRequest('HGET', {}, 1)].map(
      (request) => ({ ...request, connection: 2, isAfterReconnect: true }),
    ),
  ];

  expect(listPointsWith('may-not-recur', listMessagePoints(requests, LAYOUT).points)).toEqual([
    'api → db: HGET',
  ]);
});

it('lets a fault wait for the message of a slow command, but does not prolong it', () => {
  const [trial] = VARIANTS.createTrials(listMessagePoints([createParsedRequest('GET')], LAYOUT).points);

  const steps = VARIANTS.toSteps(trial as Trial, { ...FAST_PACE, messageIntervalMs: 10_000 });

  expect(steps).toMatchObject([{ within: '31s', for: '0s' }]);
});

it('makes of each trial a step that a scenario takes', () => {
  const requests = [
    createRequest('HELLO', 0),
    { ...createParsedRequest('GET /stock'), text: 'GET /stock HTTP/1.1\r\nAuthorization: Bearer a\r\n' },
    createParsedRequest('UPDATE stock', { kind: 'write', errors: SERVER_ERRORS }),
    createParsedRequest('COMMIT', { kind: 'other', errors: ['serialization-failure'] }),
    createParsedRequest('basic.deliver'),
  ];
  const recording = { requests, firstCallRequests: requests, fileCalls: parseFileCalls(TRACE) };
  const points = [
    createObservedStartPoint('api'),
    ...listMessagePoints(requests, LAYOUT).points,
    ...listRacePoints([createWrite('POST /orders/7/pay'), createWrite('DELETE /orders/7')], LAYOUT).points,
    ...listServicePoints(requests, LAYOUT),
    ...listLinkPoints(requests, LAYOUT),
    ...listClosedLinkPoints(requests, LAYOUT),
    ...listSyscallPoints('db', recording.fileCalls).points,
    ...listStartUpPoints('api', { ...recording, requests: requests.slice(1) }, [], LAYOUT).points,
  ];
  const trials = VARIANTS.createTrials(points);
  const source = JSON.stringify({ name: 'all', steps: toSteps(points) });
  const target = { createLayout: () => LAYOUT, faults: BUILT_IN_FAULTS, workloads: [] };

  expect(new Set(trials.map((trial) => getMainStep(trial).variant))).toEqual(
    new Set(VARIANTS.all.map(({ name }) => name)),
  );
  expect(readScenarioFile('all.yml', target, null, source).name).toBe('all');
});

it('tries the variants that a new kind of fault declares, after those with a rank', () => {
  const sweepVariants = {
    'cold-start': { point: 'service', description: 'it is rebooted', holdMs: 500 },
  } as const;
  const variants = new SweepVariants([{ ...kill, name: 'reboot', sweepVariants }, kill]);

  const points = listServicePoints([createRequest('ping', 20)], LAYOUT).filter(({ name }) => name === 'db');

  expect(toSteps(points, variants)).toEqual([
    { kill: 'db', for: '0s' },
    { kill: 'db', for: '4s' },
    { kill: 'db', for: '45s' },
    { reboot: 'db', for: '0.5s' },
  ]);
});

function toSteps(points: readonly FaultPoint[], variants = VARIANTS): readonly StepFields[] {
  return variants.createTrials(points).flatMap((trial) => variants.toSteps(trial, FAST_PACE));
}

function listPointsWith(trait: PointTrait, points: readonly FaultPoint[]): readonly string[] {
  return points.filter(({ traits }) => traits.includes(trait)).map(({ name }) => name);
}

function listVariantsByPoint(points: readonly FaultPoint[]): object {
  const trialsByPoint = Map.groupBy(VARIANTS.createTrials(points), (trial) => getPoint(trial).name);
  return Object.fromEntries(
    Array.from(trialsByPoint, ([name, trials]) => [
      name,
      trials.map((trial) => getMainStep(trial).variant).join(' '),
    ]),
  );
}

function listAimsByPoint(...all: readonly RecordedRequest[]): object {
  return Object.fromEntries(listMessagePoints(all, LAYOUT).points.map(({ name, aim }) => [name, aim]));
}

it.each([
  ['MAIL', 'MAIL FROM:<shop@example.org>\r\n', 'MAIL FROM shop'],
  ['insert orders', '\0\0\0\u0002insert\0\u0007\0\0\0orders\0\u0004documents\0', 'insert orders documents'],
])('lets a baseline name %s as it did before its protocol was parsed', (name, text, formerName) => {
  const requests = [20, 21, 22].map((index) => ({
    ...createParsedRequest(name, { protocol: 'SMTP' }, index),
    text,
  }));
  const otherRequest = { ...createParsedRequest('QUIT'), text: 'QUIT\r\n' };

  const { points } = listMessagePoints([...requests, otherRequest], LAYOUT);

  const selectedPoints = points.filter((point) => matchesPointPattern(`api → db: ${formerName}`, point));
  expect(selectedPoints.map((point) => point.name)).toEqual([`api → db: ${name}`]);
});
