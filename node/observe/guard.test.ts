/** An error in a metric or in a log call never reaches the caller, where it would end the process. */
import { FakeDestination } from '../test/support/fake-destination.ts';
import { HandClock } from '../../test/support/hand-clock.ts';
import type { LogFields, Logger } from '../ports.ts';
import { ConditionWatch } from './condition-watch.ts';
import { guardObserver } from './guard.ts';
import { createLogger } from './logger.ts';
import { NodeMetrics } from './metrics.ts';

function fail(): never {
  throw new RangeError('Invalid time value');
}

/** Returns a logger, and the names of the observers whose errors it has received. */
function createErrorLog(): { readonly logger: Logger; readonly failedObservers: unknown[] } {
  const failedObservers: unknown[] = [];
  const ignore = (): void => undefined;
  const error = (_message: string, fields?: LogFields): void => {
    failedObservers.push(fields?.['observer']);
  };
  return { logger: { error, warn: ignore, info: ignore, debug: ignore }, failedObservers };
}

it('logs an error that repeats only once', () => {
  const { logger, failedObservers } = createErrorLog();
  const observe = guardObserver('broken', logger, fail);

  for (let call = 0; call < 100; call += 1) observe();

  expect(failedObservers).toEqual(['broken']);
});

it('does not throw even if the error cannot be logged', () => {
  expect(guardObserver('broken', { error: fail }, fail)).not.toThrow();
});

it.each<[string, (metrics: NodeMetrics) => void]>([
  ['aethel_lung_bytes_total', (metrics) => metrics.createByteCounter('p2p')('in', 'beat', -1)],
  ['aethel_writes_total', (metrics) => metrics.observeWrite('ok', Infinity, 1)],
  ['aethel_step_duration_seconds', (metrics) => metrics.observeStep(NaN)],
  ['aethel_commit_duration_seconds', (metrics) => metrics.observeFlush(Infinity)],
])('drops an impossible value of %s, and still renders the metrics', async (name, observe) => {
  const { logger, failedObservers } = createErrorLog();
  const metrics = new NodeMetrics({ getStatus: () => null, logger }, { includeProcessMetrics: false });

  observe(metrics);

  expect(failedObservers).toEqual([name]);
  expect(await metrics.scrape()).toContain('aethel_build_info');
});

it.each(['pretty', 'json'] as const)(
  'goes on logging after a field that cannot be written as %s',
  async (format) => {
    const out = new FakeDestination();
    const logger = createLogger({ level: 'info', format, file: null, node: 'a', out });
    const unreadable = Object.defineProperty({}, 'since', { enumerable: true, get: fail });

    logger.info('first', { unreadable });
    logger.info('second');
    await logger.close();

    expect(out.lines()).toEqual([
      expect.stringContaining('Invalid time value'),
      expect.stringContaining('second'),
    ]);
  },
);

it('goes on checking the conditions after one of them could not be described', () => {
  const { logger, failedObservers } = createErrorLog();
  const clock = new HandClock();
  let checks = 0;
  const findProblem = (): never => {
    checks += 1;
    return fail();
  };
  const watch = new ConditionWatch({ clock, logger }, [{ name: 'broken', findProblem, remedy: '' }]);

  watch.start();
  clock.pass(10_000);
  watch.stop();

  expect(checks).toBe(2);
  expect(failedObservers).toEqual(['condition log']);
});
