/** Real commands as workloads, evaluated by the checker `assertions`. The tests mostly wait, so they overlap. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { jest } from '@jest/globals';
import { CheckerSet } from '../core/checker.ts';
import { LAB_EVENTS } from '../core/history/events.ts';
import { History } from '../core/history/history.ts';
import { collectDefaultClaims } from '../core/scenario/file.ts';
import { createStandaloneContext } from '../core/standalone-context.ts';
import { runClients } from '../core/workload.ts';
import { newDirectory } from '../test/support/directory.ts';
import { fakeCluster } from '../test/support/fake-target.ts';
import { createComposeTargetSchema } from './schema.ts';
import { readTargetDescription } from './target.ts';

const ORDER = 'ASSERTION: the order exists 2 times';
const PRINT_ORDER = `console.error('${ORDER}'); console.error('summary\\n'.repeat(1000));`;
const WRONG_TOTAL =
  '<failure message="expected:&lt;1&gt; but was:&lt;2&gt;"><![CDATA[in cart.js]]></failure>';
const RESET = '<failure>read ECONNRESET</failure>';

it.concurrent('fails for a named assertion, at the time at which the command began', async () => {
  const { finding, failedCallStart } = await runSuite(PRINT_ORDER, { assertion: '^ASSERTION' });
  expect(finding).toMatchObject({
    verdict: 'fail',
    violations: [{ what: expect.stringContaining(ORDER), at: failedCallStart }],
  });
});

it.concurrent('is undecided about an unnamed assertion, and says how to name it', async () => {
  const { finding } = await runSuite(PRINT_ORDER, {});
  expect(finding?.verdict).toBe('unknown');
  expect(finding?.detail).toMatch(/exists 2 times.*--assertion.*--expected-error/);
});

it.each([
  ['NODE_TEST_CONTEXT', 'would make node:test skip its tests'],
  ['GITHUB_STEP_SUMMARY', "would let reporters fill the job's summary"],
])('does not pass on %s, which %s', async (name) => {
  const environment = jest.replaceProperty(process, 'env', { ...process.env, [name]: 'child-v8' });
  const script = `console.error('ASSERTION: the value is', process.env.${name});`;

  const { finding } = await runSuite(script, { assertion: '^ASSERTION' }).finally(() =>
    environment.restore(),
  );

  expect(finding?.violations[0]?.what).toContain('the value is undefined');
});

it.concurrent('passes for an expected error', async () => {
  const { finding } = await runSuite(PRINT_ORDER, { 'expected-error': 'exists' });
  expect(finding?.verdict).toBe('pass');
});

it.concurrent('ignores an assertion that fails while the project is starting', async () => {
  const { finding } = await runSuite(PRINT_ORDER, { assertion: 'exists' }, 'starting');
  expect(finding?.verdict).toBe('pass');
});

it.concurrent.each([
  [
    [RESET, WRONG_TOTAL],
    ['an assertion of the command failed: exit code 1: test 1 | expected:<1> but was:<2>'],
  ],
  [[RESET, '<error>java.net.ConnectException</error>', ''], []],
])('classifies each test case of the JUnit report %j', async (results, violations) => {
  const script = `fs.writeFileSync('junit.xml', ${JSON.stringify(formatReport(results))});`;
  const { finding } = await runSuite(script, { junit: 'junit.xml' });
  expect(finding?.verdict).not.toBe('unknown');
  expect(finding?.violations.map(({ what }) => what)).toEqual(violations);
});

it.concurrent('ignores a JUnit report that the failed command has not written', async () => {
  const { finding } = await runSuite("console.error('read ECONNRESET')", { junit: 'stale.xml' });
  expect(finding?.verdict).toBe('pass');
});

it.concurrent.each([
  [[RESET, WRONG_TOTAL], 'fail'],
  [[RESET, RESET], 'pass'],
  [[RESET, '<failure'], 'unknown'],
])('reads the new reports %j in a directory, and none of the old ones', async (results, verdict) => {
  const writes = results.map(
    (result, index) =>
      `fs.writeFileSync('reports/TEST-${index}.xml', ${JSON.stringify(formatReport([result]))});`,
  );
  const { finding } = await runSuite(`fs.mkdirSync('reports'); ${writes.join('')}`, { junit: '.' });
  expect(finding?.verdict).toBe(verdict);
});

it.concurrent.each([
  [{}, 'unknown'],
  [{ 'expected-error': '^exit code 1$' }, 'pass'],
])('with %j, the verdict on a command that fails silently is %s', async (fields, verdict) => {
  expect((await runSuite('', fields)).finding?.verdict).toBe(verdict);
});

it.concurrent.each([
  ['a status', 'assert.equal(response.status, 201);', 'pass'],
  ['an amount', 'assert.equal(response.total, 201);', 'unknown'],
])('reads in the source code that 500 is %s', async (_meaning, statement, verdict) => {
  const test = `const assert = require('node:assert/strict');
    const response = { status: 500, total: 500 };
    require('node:test')('orders', () => {
      ${statement}
    });`;

  expect((await runSuite(test, {})).finding?.verdict).toBe(verdict);
});

it.concurrent.each([
  ["throw new Error('the shop responded with the status 503');", 'pass'],
  ["fetch('http://127.0.0.1:1');", 'pass'],
  ["fetch('http://127.0.0.1:1').catch(console.error);", 'pass'],
  ["JSON.parse('');", 'pass'],
  ["require('node:assert').strictEqual({ status: 500 }.status, 201);", 'pass'],
  ["console.log('two orders'); fetch('http://127.0.0.1:1');", 'unknown'],
  ["console.log('duplicates: 1'); fetch('http://127.0.0.1:1');", 'unknown'],
])('gives a script that logs as usual, and then runs %j, the verdict %s', async (script, verdict) => {
  expect((await runSuite(script, {}, 'steady', "console.log('duplicates: 0');")).finding?.verdict).toBe(
    verdict,
  );
});

it.concurrent('does not excuse a command whose first failures are cut off', async () => {
  const { finding } = await runSuite(
    "console.error(`${'x'.repeat(999)}\\n`.repeat(9000), 'read ECONNRESET')",
    {},
  );
  expect(finding).toMatchObject({ verdict: 'unknown', detail: expect.stringContaining('too long') });
});

it.concurrent('refuses the fields of a command without a command', async () => {
  const fields = { command: undefined, steady: { connect: true }, junit: 'junit.xml' };
  await expect(runSuite('', fields)).rejects.toThrow('junit: applies only to a command');
});

function formatReport(results: readonly string[]): string {
  const testCases = results.map((result, index) => `<testcase name="test ${index}">${result}</testcase>`);
  return `<?xml version="1.0"?><testsuites><testsuite>${testCases.join('')}</testsuite></testsuites>`;
}

/** Runs a suite repeatedly. It runs `failureScript` and fails once, either at its start or in the steady state. */
async function runSuite(
  failureScript: string,
  fields: object,
  phase: 'starting' | 'steady' = 'steady',
  usualScript = '',
) {
  const directory = newDirectory();
  const write = (name: string, text = ''): void => writeFileSync(path.join(directory, name), text);
  write('stale.xml', formatReport([WRONG_TOTAL]));
  write(
    'suite.cjs',
    `const fs = require('node:fs'); ${usualScript}
    if (fs.existsSync('fail')) { fs.rmSync('fail'); process.exitCode = 1; ${failureScript} }`,
  );
  if (phase === 'starting') write('fail');

  const source = JSON.stringify({
    name: 'shop',
    compose: ['compose.yml'],
    services: { db: { ports: { http: 80 } } },
    clients: { port: 'http' },
    command: 'node suite.cjs',
    ...fields,
  });
  const target = await readTargetDescription(path.join(directory, 'target.yml'), source);
  const cluster = Object.assign(fakeCluster(target), { runId: 'run' });
  Object.assign(cluster.nodes[0] ?? {}, { endpoint: () => ({ host: 'localhost', port: 1 }) });

  const schema = createComposeTargetSchema(target, { roundMs: 1 });
  const claims = collectDefaultClaims(schema).claims as Record<string, true>;
  const checkers = schema.workloads.flatMap((workload) => workload.createCheckers(claims));
  const checkerSet = new CheckerSet(checkers, ['db']);

  const history = new History(null);
  const failure = Promise.withResolvers<number>();
  let latestCallStart = 0;
  history.addListener((op) => {
    checkerSet.add(op);
    if (op.type === 'invoke') latestCallStart = op.time;
    if (op.error !== undefined) failure.resolve(latestCallStart);
    if (phase === 'steady' && LAB_EVENTS.mark.is(op)) write('fail');
  });

  const context = createStandaloneContext(cluster as never, history);
  const clients = schema.workloads.flatMap((workload) => workload.open(context, { claims } as never) ?? []);
  await runClients(context, clients, async () => {
    await failure.promise;
  });

  const finding = checkerSet.evaluate().find(({ checker }) => checker === 'assertions');
  return { finding, failedCallStart: await failure.promise };
}
