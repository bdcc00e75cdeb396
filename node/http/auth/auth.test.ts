import type { IncomingMessage } from 'node:http';
import express from 'express';
import { useClosables } from '../../../test/support/closables.ts';
import { createReadAccessChecks, createWriteAccessChecks, type ReadAccessOptions } from './auth.ts';
import { call } from '../../test/support/http-client.ts';
import { isLoopbackAddress } from './host-names.ts';
import { createProblemHandler, createProblemReporter } from '../middleware/problems.ts';
import { HttpServer } from '../server/server.ts';
import type { ConfiguredTokens } from './tokens.ts';

const NAMED = { Host: 'Lattice.Bank.Example.:443' };
const servers = useClosables<HttpServer>();

describe('a node with a token', () => {
  it.each([
    ['the token', { Authorization: 'Bearer s3cret-token' }, 200],
    ['the token, scheme in lower case', { Authorization: 'bearer s3cret-token' }, 200],
    ['no header', {}, 401],
    ['another token', { Authorization: 'Bearer s3cret-tokem' }, 401],
    ['a prefix of the token', { Authorization: 'Bearer s3cret' }, 401],
    ['an empty token', { Authorization: 'Bearer ' }, 401],
    ['another scheme', { Authorization: 'Basic s3cret-token' }, 401],
    ['two tokens', { Authorization: 'Bearer x s3cret-token' }, 401],
  ])('answers %s with the right status', async (_name, headers, status) => {
    const port = await start({ apiToken: 's3cret-token' });
    const answer = await call(port, 'POST', '/', { headers });
    expect(answer.status).toBe(status);
    if (status === 401) expect(answer.headers['www-authenticate']).toMatch(/^Bearer realm="aethel"/);
    expect(answer.text).not.toContain('s3cret');
  });
});

describe('a node without a token', () => {
  it.each([
    ['curl on this machine', {}, 200],
    ['a page of the node', { Origin: 'http://localhost:8000', Host: 'localhost:8000' }, 200],
    ['a page of the node over IPv6', { Origin: 'http://[::1]:8000', Host: '[::1]:8000' }, 200],
    ['a page of the node at the usual port', { Origin: 'http://localhost', Host: 'localhost:80' }, 200],
    ['a page under another name', { Origin: 'http://node-1:8000', Host: 'node-1:8000' }, 403],
    ['a page of the node, named by the browser only', { 'Sec-Fetch-Site': 'same-origin' }, 200],
    [
      'a page of another program on this machine',
      { Origin: 'http://localhost:3000', Host: 'localhost:8000' },
      403,
    ],
    ['the same, without an origin', { 'Sec-Fetch-Site': 'same-site', Host: 'localhost:8000' }, 403],
    ['a foreign page', { Origin: 'https://evil.example' }, 403],
    ['a foreign page without an origin', { 'Sec-Fetch-Site': 'cross-site' }, 403],
    [
      'a foreign page after DNS rebinding',
      { Origin: 'http://evil.example:8000', Host: 'evil.example:8000', 'Sec-Fetch-Site': 'same-origin' },
      403,
    ],
    ['a host that looks like loopback', { Origin: 'http://127.0.0.1.evil.example' }, 403],
    ['a page that hides its origin', { Origin: 'null' }, 403],
    ['an extension', { Origin: 'chrome-extension://abc' }, 403],
    ['what a proxy forwards', { 'X-Forwarded-For': '203.0.113.9' }, 200],
  ])('answers %s with the right status', async (_name, headers, status) => {
    const port = await start({});
    const answer = await call(port, 'POST', '/', { headers });
    expect(answer.status).toBe(status);
    if (status === 403) expect(answer.text).toContain('AETHEL_API_TOKEN');
  });
});

describe('reads', () => {
  const token = { apiToken: 's3cret-token' };
  const bearer = { Authorization: 'Bearer s3cret-token' };
  const rebound = { Host: 'evil.test:8000' };

  it.each([
    ['are open on a node without a token', {}, {}, 200],
    ['are open where only writes need the token', token, {}, 200],
    ['need the token where they are closed', { ...token, readsNeedToken: true }, {}, 401],
    ['are answered with it', { ...token, readsNeedToken: true }, bearer, 200],
    ['are refused to a page that points its own name at the node', {}, rebound, 421],
    ['are refused to it with a wrong token', token, { ...rebound, Authorization: 'Bearer x' }, 401],
    ['are answered under any name with the token', token, { ...rebound, ...bearer }, 200],
    ['are answered under a name of the node', { hostNames: ['lattice.bank.example'] }, NAMED, 200],
    ['are answered under any name', { hostNames: ['*'] }, rebound, 200],
    ['are answered under a name of compose', {}, { Host: 'node-1:8000' }, 200],
    ['are answered under a name of Kubernetes', {}, { Host: 'node-0.node.bank.svc.cluster.local' }, 200],
    ['are answered under an address', {}, { Host: '[fd00::1]:8000' }, 200],
    ['are refused to a name that looks like an address', {}, { Host: '127.0.0.1.evil.test' }, 421],
  ])('%s', async (_name, options: Partial<ReadAccessOptions & ConfiguredTokens>, headers, status) => {
    const tokens = { apiToken: options.apiToken ?? null };
    const { assertCanRead } = createReadAccessChecks(tokens, {
      readsNeedToken: false,
      statusNeedsToken: false,
      metricsNeedToken: false,
      hostNames: [],
      ...options,
    });
    const port = await serve((request) => assertCanRead(request, '/'));
    expect((await call(port, 'GET', '/', { headers })).status).toBe(status);
    // What was accepted once must not open the door for the next.
    const next = await call(port, 'GET', '/', { headers: rebound });
    const refusalStatus = options.readsNeedToken === true ? 401 : 421;
    expect(next.status).toBe(options.hostNames?.includes('*') === true ? 200 : refusalStatus);
  });
});

it.each([
  ['127.0.0.1', true],
  ['127.8.9.10', true],
  ['::1', true],
  ['::ffff:127.0.0.1', true],
  ['::ffff:10.0.0.1', false],
  ['128.0.0.1', false],
  ['0.0.0.0', false],
  ['127.0.0.1.evil.example', false],
  ['', false],
  [undefined, false],
])('tells whether %s is a loopback address: %s', (address, isLoopback) => {
  expect(isLoopbackAddress(address)).toBe(isLoopback);
});

async function start({ apiToken = null }: Partial<ConfiguredTokens>): Promise<number> {
  const check = createWriteAccessChecks({ apiToken });
  return serve((request) => check.authorizeWrite(request));
}

async function serve(check: (request: IncomingMessage) => unknown): Promise<number> {
  const app = express();
  app.use((request, response) => {
    check(request);
    response.json({});
  });
  const ignore = (): void => undefined;
  app.use(
    createProblemHandler(createProblemReporter({ error: ignore, warn: ignore, info: ignore, debug: ignore })),
  );
  const server = new HttpServer({ host: '127.0.0.1', port: 0 });
  server.attachApp(app);
  servers.push(server);
  return await server.listen();
}
