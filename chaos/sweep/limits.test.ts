/** How long a sweep waits for calls. */
import { createComposeTarget } from '../compose/compose-target.ts';
import { readTargetDescription } from '../compose/target.ts';
import { History } from '../core/history/history.ts';
import { createCommonScenarioFields } from './command.ts';
import { watchForHangingCalls } from './trial-runner.ts';

const TARGET = {
  name: 'a',
  compose: ['c.yml'],
  services: { a: { ports: { http: 80 } } },
  clients: { port: 'http' },
  command: 'true',
};

it.each([
  [{}, {}, '13s'],
  [{ 'calls-end': '60s' }, {}, '63s'],
  [{}, { 'calls-end': '60s' }, '63s'],
  [{ 'calls-end': '60s' }, { 'calls-end': '2s' }, '5s'],
])('with %j in the target and %j in the test, a call of 1 s may take %s', async (claims, own, limit) => {
  const target = createComposeTarget(
    await readTargetDescription('t.yml', JSON.stringify({ ...TARGET, claims })),
  );
  expect(
    createCommonScenarioFields(target, { nodes: null, commonFields: { claims: own } }, 1_000).claims?.[
      'calls-end'
    ],
  ).toBe(limit);
});

it('takes an open call for hanging only once a later one has succeeded', async () => {
  const history = new History(null);
  const haveEnded = watchForHangingCalls({ history, signal: new AbortController().signal }, 0);
  const callAt = (time: number) => history.invoke({ f: 'get', value: null }, time);
  const first = callAt(1);
  callAt(2).complete('fail');
  expect(await haveEnded()).toBe(true);
  callAt(3).complete('ok');
  expect(await haveEnded()).toBe(false);
  first.complete('info');
  expect(await haveEnded()).toBe(true);
});
