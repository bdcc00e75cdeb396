import { HandClock } from '../../test/support/hand-clock.ts';
import {
  FAIR_SCHEDULER_DEFAULTS,
  FairScheduler,
  startCallbackTask,
  type FairSchedulerOptions,
  type InboxMessage,
} from './fair-scheduler.ts';

const { sliceMs, maxMessagesPerInbox, maxActiveTasks } = FAIR_SCHEDULER_DEFAULTS;

describe('a member that floods', () => {
  it('gets one slice in each turn of the event loop', () => {
    const { send, turn, cpu } = make();
    for (let n = 0; n < 100; n += 1) send('liar', { pieces: 10, pieceMs: 5 });
    expect(cpu.ms).toBe(sliceMs);
    turn();
    expect(cpu.ms).toBe(2 * sliceMs);
  });

  it('gets less of a turn for a task with a weight', () => {
    const { send, cpu } = make();
    send('liar', { pieces: 100, pieceMs: 1, weight: 5 });
    expect(cpu.ms).toBe(sliceMs / 5);
  });

  it('leaves an honest member half of the time, although its own pieces are longer', () => {
    const { send, turn, handled } = make();
    for (let n = 0; n < 100; n += 1) send('liar', { pieces: 10, pieceMs: 10 });
    for (let n = 0; n < 200; n += 1) send('honest', { pieceMs: 1 });
    for (let turns = 0; turns < 10; turns += 1) turn();
    expect(handled('honest')).toBeGreaterThanOrEqual(0.4 * 10 * sliceMs);
  });

  it('does not starve after an honest member was idle for long', () => {
    const { send, turn, handled } = make();
    for (let n = 0; n < 200; n += 1) send('liar', { pieceMs: 10 });
    for (let turns = 0; turns < 50; turns += 1) turn();
    const before = handled('liar');
    for (let n = 0; n < 100; n += 1) send('honest', { pieceMs: 10 });
    for (let turns = 0; turns < 10; turns += 1) turn();
    expect(handled('liar') - before).toBeGreaterThanOrEqual(9);
  });

  it('loses the messages beyond its inbox', () => {
    const { send, dropped } = make();
    for (let n = 0; n < 1_000; n += 1) send('liar', { pieceMs: sliceMs });
    send('honest', {});
    expect([dropped('liar'), dropped('honest')]).toEqual([1_000 - 1 - maxMessagesPerInbox, 0]);
  });

  it('loses its own messages when all inboxes together are full', () => {
    const { send, dropped } = make({ maxWaitingBytes: 1_000 });
    for (let n = 0; n < 11; n += 1) send('liar', { pieceMs: sliceMs, bytes: 100 });
    send('honest', { bytes: 250 });
    expect([dropped('liar'), dropped('honest')]).toEqual([3, 0]);
  });

  it('gets one slice of a turn for its heartbeats, and does not use up that of others', () => {
    const { scheduler, turn, cpu } = make();
    const beat = (sender: string): boolean =>
      scheduler.tryRunImmediately(sender, () => {
        cpu.ms += 1;
      });
    const heard = Array.from({ length: 100 }, () => beat('liar')).filter(Boolean);
    expect([heard.length, beat('honest')]).toEqual([sliceMs, true]);
    turn();
    expect(beat('liar')).toBe(true);
  });
});

it('handles only a limited number of messages at a time, however many send', () => {
  const { send, turn, begun, handled } = make();
  const crowd = Array.from({ length: 100 }, (_, n) => `liar ${n}`);
  for (const liar of crowd) send(liar, { pieces: 10, pieceMs: 10 });
  const underWay: number[] = [];
  for (let turns = 0; turns < 600; turns += 1) {
    turn();
    underWay.push(begun.length - crowd.reduce((sum, liar) => sum + handled(liar), 0));
  }
  expect([Math.max(...underWay), begun.length, underWay.at(-1)]).toEqual([maxActiveTasks, 100, 0]);
});

it('drops a message that has waited for too long', () => {
  const { clock, send, turn, handled, dropped } = make();
  send('member', { pieceMs: sliceMs });
  send('member', { maxWaitMs: 100 });
  send('member', { maxWaitMs: 101 });
  clock.pass(101);
  turn();
  expect([handled('member'), dropped('member')]).toEqual([2, 1]);
});

it('keeps the order of an inbox while a task waits, and lets other inboxes run', async () => {
  const { scheduler, send, begun } = make();
  let tell = (_value: string): void => undefined;
  scheduler.submit('slow', {
    queue: 'gossip',
    bytes: 1,
    maxWaitMs: Infinity,
    *handle() {
      begun.push(
        yield* startCallbackTask<string>((done) => {
          tell = done;
        }),
      );
    },
    drop: () => undefined,
  });
  send('slow', {});
  send('other', {});
  expect(begun).toEqual(['other']);
  tell('verdict');
  await Promise.resolve();
  expect(begun).toEqual(['other', 'verdict', 'slow']);
});

it('handles gossip while any number of questions wait for the disk, also of the same sender', () => {
  const { scheduler, send, handled } = make();
  for (let n = 0; n < 2 * maxActiveTasks; n += 1)
    scheduler.submit(`member ${n}`, {
      queue: 'questions',
      bytes: 1,
      maxWaitMs: Infinity,
      handle: () => startCallbackTask(() => undefined),
      drop: () => undefined,
    });
  send('member 0', {});
  send('other', {});
  expect([handled('member 0'), handled('other')]).toEqual([1, 1]);
});

it('gives the heartbeats of many flooding members one slice together, and still hears each once', () => {
  const { scheduler, cpu } = make();
  const beat = (sender: string): boolean =>
    scheduler.tryRunImmediately(sender, () => {
      cpu.ms += 1;
    });
  for (let n = 0; n < 1_000; n += 1) beat(`liar ${Math.floor(n / 100)}`);
  expect(cpu.ms).toBe(sliceMs + 9);
  expect(beat('honest')).toBe(true);
});

interface Work extends Partial<Pick<InboxMessage, 'bytes' | 'maxWaitMs'>> {
  readonly pieces?: number;
  readonly pieceMs?: number;
  readonly weight?: number;
}

function make(options: Partial<FairSchedulerOptions> = {}) {
  const clock = new HandClock();
  const cpu = { ms: 0 };
  const due: (() => void)[] = [];
  const scheduler = new FairScheduler(
    { clock, readCpuMs: () => cpu.ms, scheduleNextTurn: (run) => due.push(run) },
    { ...FAIR_SCHEDULER_DEFAULTS, ...options },
  );
  const [begun, handled, dropped]: [string[], string[], string[]] = [[], [], []];
  const send = (sender: string, work: Work): void => {
    const { pieces = 1, pieceMs = 0, weight = 1, bytes = 1, maxWaitMs = Infinity } = work;
    scheduler.submit(sender, {
      queue: 'gossip',
      bytes,
      maxWaitMs,
      *handle(cost) {
        begun.push(sender);
        cost.weight = weight;
        for (let n = 0; n < pieces; n += 1) {
          if (n > 0) yield;
          cpu.ms += pieceMs;
        }
        handled.push(sender);
      },
      drop: () => dropped.push(sender),
    });
  };
  const turn = (): void => due.splice(0).forEach((run) => run());
  const countIn = (list: readonly string[]) => (sender: string) =>
    list.filter((one) => one === sender).length;
  return { clock, cpu, scheduler, send, turn, begun, handled: countIn(handled), dropped: countIn(dropped) };
}
