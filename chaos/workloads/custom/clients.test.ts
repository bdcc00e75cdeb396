/** How long the clients wait for slow calls. The clock is virtual. */
import { jest } from '@jest/globals';
import { History } from '../../core/history/history.ts';
import type { RunClaims } from '../../core/history/properties.ts';
import { createStandaloneContext } from '../../core/standalone-context.ts';
import { Secrets } from '../../core/util/secrets.ts';
import type { Time } from '../../core/util/time.ts';
import { SilenceWatch } from '../../core/util/waits.ts';
import { CustomClients } from './clients.ts';
import type { CustomWorkload } from './clients.ts';

const RUN_ID = '20270108-222700-2b27';
const MINUTE_MS = 60_000;
const VIRTUAL_TIME: Time = {
  now: () => Date.now(),
  getEpochMs: () => Date.now(),
  wait: (ms) =>
    new Promise((resolve) => {
      setTimeout(resolve, ms);
    }),
};

beforeEach(() => jest.useFakeTimers());
afterEach(() => jest.useRealTimers());

it('waits for a first call that outlasts the success limit, and reports progress', async () => {
  const { clients } = createClients({ durationMs: 70_000, works: true });
  const lines: string[] = [];
  using _watch = new SilenceWatch((line) => lines.push(line));

  expect(await settle(clients.start())).toBe('done');
  expect(lines[3]).toBe(
    'still waiting after 60 s for the first successful call: command.run: no call has finished yet',
  );
});

it.each([
  ['hangs', 60 * MINUTE_MS, 300],
  ['fails slowly', 70_000, 70],
  ['fails quickly', 1_000, 30],
])('gives up on a first call that %s', async (_behaviour, durationMs, seconds) => {
  const { clients } = createClients({ durationMs, works: false });
  expect(await settle(clients.start())).toContain(`never succeeded in ${seconds} s`);
});

it.each([
  [{ recovery: 3 * MINUTE_MS }, 'done'],
  [{ recovery: 5_000 }, 'timed out after 5 s'],
  [{}, 'timed out after 32'],
])('waits after an outage of two minutes as long as the claims %j allow', async (claims, result) => {
  const call = { durationMs: 1_000, works: true };
  const { clients, history } = createClients(call, claims);
  await settle(clients.start());

  call.works = false;
  setTimeout(() => Object.assign(call, { works: true }), 2 * MINUTE_MS);
  expect(await settle(clients.recover(history.now()))).toContain(result);
});

it('leaves a slow call enough time to recover if no claim sets a limit', async () => {
  const { clients, history } = createClients({ durationMs: 70_000, works: true });
  await settle(clients.start());
  expect(await settle(clients.recover(history.now()))).toBe('done');
});

it('lets all clients call at the same moment once a second', async () => {
  const { clients, history } = createClients(
    { durationMs: 1, works: true },
    {},
    { clients: 4, everyMs: 200 },
  );
  const callTimes: number[] = [];
  history.addListener(({ type, time }) => type === 'invoke' && callTimes.push(time));

  await settle(clients.start());
  await jest.advanceTimersByTimeAsync(10_000);

  const bursts = [...Map.groupBy(callTimes, (time) => time).values()].filter(({ length }) => length === 4);
  expect(bursts.length).toBeGreaterThanOrEqual(8);
});

it('makes each call once before it makes any again, in changing orders', async () => {
  const calls = Array.from('abcdefghij');
  const { clients, history } = createClients({ durationMs: 10, works: true }, {}, { clients: 3, calls });
  const names: string[] = [];
  history.addListener(({ type, f }) => type === 'invoke' && names.push(f.replace('command.', '')));

  await settle(clients.start());

  const rounds = [0, 10, 20].map((start) => names.slice(start, start + 10));
  expect(rounds.map((round) => round.toSorted())).toEqual([calls, calls, calls]);
  expect(new Set(rounds.map(String)).size).toBe(3);
});

it("gives its calls ids that stay readable if a service has the project's name in its settings", async () => {
  const { clients, history } = createClients({ durationMs: 1_000, works: true });
  const secrets = new Secrets();
  secrets.register(`http://lab-${RUN_ID}-node-1:8000`);
  const inputs: unknown[] = [];
  history.addListener(({ type, value }) => type === 'invoke' && inputs.push(value));

  await settle(clients.start());

  expect(inputs[0]).toMatchObject({ id: expect.stringMatching(/-00001$/) });
  expect(secrets.redactJson(inputs)).toEqual(inputs);
});

function createClients(
  call: { readonly durationMs: number; readonly works: boolean },
  claims: RunClaims = {},
  pace: Partial<CustomWorkload> = {},
) {
  const history = new History(null);
  history.useClock(VIRTUAL_TIME);
  const context = {
    ...createStandaloneContext({ runId: RUN_ID } as never, history),
    time: VIRTUAL_TIME,
  };

  const clients = new CustomClients(context, [], {
    workloads: [{ name: 'command', clients: 1, everyMs: 0, calls: ['run'], hasItems: false, ...pace }],
    checkNames: [],
    claims,
    successLimitMs: 30_000,
    firstCallLimitMs: 5 * MINUTE_MS,
    invoke: async () => {
      await VIRTUAL_TIME.wait(call.durationMs);
      return call.works ? { outcome: 'ok' } : { outcome: 'info', error: 'refused' };
    },
  });
  return { clients, history };
}

/** Advances the clock until the task has ended. Returns `done`, or the message of the task's error. */
async function settle(task: Promise<void>): Promise<string> {
  const results: string[] = [];
  task.then(
    () => results.push('done'),
    (error: Error) => results.push(error.message),
  );
  while (results.length === 0) await jest.advanceTimersByTimeAsync(1_000);
  return results.join();
}
