/** The tests of chaos/examples/shop. ROUNDS=5 repeats them, and BUSY=4 runs busy loops beside the twin. */
import { besideBusyLoops, useShop } from './shop.ts';

/** By bug: what the message of its test must say. */
const CAUSES = {
  // The API and the worker share this bug. It ends whichever of them has an idle connection at the time.
  'idle-error':
    /(api|worker) exited unexpectedly with code 1.*(terminating connection|Connection terminated)/s,
  leak: /timeout exceeded when trying to connect/,
  double: /appears 2 times in the result/,
  'dual-write': /was never processed.*enqueue: /s,
  'cache-hang': /orders\.browse to proxy took \d+ ms/,
  'stale-ip': /after a fault in the log of proxy:\s+\d+ × .*upstream/,
  'no-drain': /reports\.report to proxy began before the graceful stop, but failed .*: 502/,
};
const ROUNDS = Array.from({ length: Number(process.env['ROUNDS'] ?? 1) }, (_, i) => i + 1);
const BUSY = Number(process.env['BUSY'] ?? 0);

const project = useShop();

describe.each(ROUNDS)('round %i', () => {
  it(`the twin passes all tests, beside ${BUSY} busy loops`, async () => {
    expect((await besideBusyLoops(BUSY, () => project.succeeds('jest'))).stderr).toMatch(/Tests: +7 passed/);
  });

  it.each(Object.entries(CAUSES))('the bug %s fails its test, which names the cause', async (BUG, cause) => {
    const { stderr } = await project.start(`jest -t ^${BUG}`, { BUG }).ended;
    expect(stderr).toMatch(/verdict: fail|has ended: fail/);
    expect(stderr).toMatch(cause);
  });
});

it('the draft of `new` breaks each dependency, and does not pass a page that needs none', async () => {
  const env = { BUG: Object.keys(CAUSES).join() };
  await project.succeeds('aethel-chaos new', env);
  expect(project.read('resilience/first.yml').match(/link: \w+/g)).toEqual([
    'link: redis',
    'link: db',
    'link: api',
  ]);
  const { code, stdout } = await project.start('aethel-chaos run --target resilience/target.yml', env).ended;
  expect(stdout).toMatch(/no call needed .*redis.*, so injecting faults there tested nothing/);
  expect(code).toBe(2);
});
