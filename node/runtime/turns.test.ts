import { HandClock } from '../../test/support/hand-clock.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { CooperativeTask } from '../protocol/cooperative-task.ts';
import { Slices } from './slices.ts';
import { Turns, TURNS_DEFAULTS, type Bill } from './turns.ts';

const [greedy, modest] = ['greedy', 'modest'] as NodeId[] as [NodeId, NodeId];
const OPTIONS = {
  share: 0.25,
  shareOfAll: 0.5,
  burstMs: 1_000,
  waitingMax: 4,
  waitingBytesMax: 1_000,
  waitingMsMax: 10_000,
  shareUntaken: 0.05,
  sliceMs: Infinity,
  answerWeight: 2,
};

describe('a member that asks without end', () => {
  it('gets its share of the time, and delays nobody else', () => {
    const { clock, ask, handled, refused } = make();
    for (let n = 0; n < 5_000; n += 1) {
      clock.pass(2);
      ask(greedy, 100);
      if (n % 500 === 0) ask(modest, 1);
    }
    // 100 ms each: at first 1 s at once, then a quarter of 10 s
    expect(handled(greedy)).toBeGreaterThanOrEqual(34);
    expect(handled(greedy)).toBeLessThanOrEqual(36);
    expect(refused(greedy)).toBeGreaterThan(4_900);
    expect(handled(modest)).toBe(10);
  });

  it('is answered in the end, in the order in which it asked', () => {
    const { clock, turns, used } = make();
    const order: number[] = [];
    for (let n = 0; n < 5; n += 1) {
      const run = (): void => turns.spend(greedy, () => void (order.push(n), (used.ms += 1_500)));
      turns.take(greedy, { bytes: 1, isQuestion: false, run, refuse: () => order.push(-n) });
    }
    expect(order).toEqual([0]);
    clock.pass(60_000);
    // 2 s after the first one, then every 6 s; the others waited for too long.
    expect(order).toEqual([0, 1, 2, -3, -4]);
  });

  it('pays for what other threads do for it', () => {
    const { clock, turns, ask, handled } = make();
    turns.charge(greedy, 1_500);
    ask(greedy, 1);
    clock.pass(1_900);
    expect(handled(greedy)).toBe(0);
    clock.pass(200);
    expect(handled(greedy)).toBe(1);
  });

  it('does not keep others waiting that owe less', () => {
    const { clock, turns, ask, handled } = make();
    turns.charge(greedy, 60_000);
    ask(greedy, 1);
    turns.charge(modest, 1_010);
    ask(modest, 1);
    clock.pass(50);
    expect([handled(greedy), handled(modest)]).toEqual([0, 1]);
  });

  it('is not even heard once it owes a whole burst', () => {
    const { clock, turns } = make();
    turns.charge(greedy, 1_900);
    expect(turns.mayBeHeard(greedy)).toBe(true);
    turns.charge(greedy, 200);
    expect([turns.mayBeHeard(greedy), turns.mayBeHeard(modest)]).toEqual([false, true]);
    clock.pass(1_000);
    expect(turns.mayBeHeard(greedy)).toBe(true);
  });
});

describe('a member that does not take its answers', () => {
  const answer = (made: ReturnType<typeof make>, bill: Bill, ms: number): void =>
    made.turns.soon(greedy, () => void (made.used.ms += ms), bill);

  it('gets no more of them than its small share pays for', () => {
    const made = make({ ...OPTIONS, share: 1 });
    let answered = 0;
    for (let n = 0; n < 1_000; n += 1) {
      made.clock.pass(20);
      const run = (): void => void (answer(made, { ms: 0 }, 100), (answered += 1));
      made.turns.take(greedy, { bytes: 1, isQuestion: true, run, refuse: () => {} });
    }
    // 100 ms each: 1 s at once, then a twentieth of 20 s
    expect(answered).toBeGreaterThanOrEqual(19);
    expect(answered).toBeLessThanOrEqual(21);
  });

  it('owes nothing for them once it has taken them', () => {
    const made = make({ ...OPTIONS, share: 1 });
    let answered = 0;
    for (let n = 0; n < 100; n += 1) {
      const bill = { ms: 0 };
      const run = (): void => void (answer(made, bill, 100), (answered += 1));
      made.turns.take(greedy, { bytes: 1, isQuestion: true, run, refuse: () => {} });
      made.clock.pass(200);
      made.turns.taken(greedy, bill);
    }
    expect(answered).toBe(100);
  });

  it('may still send what needs no answer', () => {
    const made = make();
    answer(made, { ms: 0 }, 1_100);
    made.clock.pass(1_000);
    const answers: boolean[] = [];
    for (const isQuestion of [false, true])
      made.turns.take(greedy, {
        bytes: 1,
        isQuestion,
        run: () => answers.push(isQuestion),
        refuse: () => {},
      });
    expect(answers).toEqual([false]);
  });
});

describe('long work for a member', () => {
  function* pieces(used: { ms: number }, count: number): CooperativeTask<string> {
    for (let n = 0; n < count; n += 1) {
      used.ms += 10;
      yield;
    }
    return 'done';
  }

  it('has so much of each turn of the event loop, and others have theirs in between', () => {
    const { clock, turns, ask, handled, used } = make({ ...OPTIONS, sliceMs: 20 });
    const results: string[] = [];
    turns.inPieces(greedy, pieces(used, 10), (result) => results.push(result));
    expect(used.ms).toBe(20);
    ask(modest, 1);
    clock.pass(1);
    expect([used.ms, handled(modest)]).toEqual([40, 0]);
    clock.pass(1);
    expect([handled(modest), results]).toEqual([1, []]);
    clock.pass(10);
    expect(results).toEqual(['done']);
  });

  it('has less of a turn if it is an answer', () => {
    const { turns, used } = make({ ...OPTIONS, sliceMs: 20 });
    turns.inPieces(greedy, pieces(used, 10), () => undefined, { ms: 0 });
    expect(used.ms).toBe(10);
  });

  it('keeps its next messages waiting', () => {
    const { clock, turns, ask, handled, used } = make({ ...OPTIONS, sliceMs: 20 });
    turns.inPieces(greedy, pieces(used, 6), () => undefined);
    ask(greedy, 1);
    clock.pass(1);
    expect([used.ms, handled(greedy)]).toEqual([40, 0]);
    clock.pass(10);
    expect(handled(greedy)).toBe(1);
  });
});

describe('a crowd of members that ask without end', () => {
  const crowd = Array.from({ length: 20 }, (_, n) => `liar ${n}` as NodeId);

  it('gets the share of all members, and an honest one goes first', () => {
    const { clock, ask, handled, used } = make();
    for (let n = 0; n < 1_000; n += 1) {
      clock.pass(10);
      for (const liar of crowd) ask(liar, 100);
      if (n % 100 === 99) ask(modest, 1);
    }
    // 1 s at once, then half of 10 s, and the last message of a turn may cost more than was left
    expect(used.ms).toBeLessThanOrEqual(6_200);
    expect(used.ms).toBeGreaterThanOrEqual(5_800);
    clock.pass(250);
    expect(handled(modest)).toBe(10);
  });

  it('cannot fill the memory with messages that wait', () => {
    const { ask, refused } = make();
    for (let n = 0; n < 100; n += 1) for (const liar of crowd) ask(liar, 2_000, 100);
    // One is handled at once, ten fit.
    expect(crowd.reduce((sum, liar) => sum + refused(liar), 0)).toBe(2_000 - 1 - 10);
  });
});

it('gives an honest member that sends a snapshot all the time that it needs, by default', () => {
  const { clock, ask, handled } = make(TURNS_DEFAULTS);
  // A page of 10,000 records takes 80 ms here, and the other side three times as long.
  for (let page = 0; page < 200; page += 1) {
    ask(modest, 80);
    expect(handled(modest)).toBe(page + 1);
    clock.pass(240);
  }
});

function make(options = OPTIONS) {
  const clock = new HandClock();
  const used = { ms: 0 };
  const slices = new Slices(options.sliceMs, (run) => clock.after(1, run));
  const turns = new Turns(clock, options, () => used.ms, slices);
  const runs: NodeId[] = [];
  const refusals: NodeId[] = [];
  const countOf = (list: readonly NodeId[]) => (member: NodeId) =>
    list.filter((one) => one === member).length;
  const ask = (member: NodeId, costMs: number, bytes = 1): void =>
    turns.take(member, {
      bytes,
      isQuestion: false,
      run: () => turns.spend(member, () => void (runs.push(member), (used.ms += costMs))),
      refuse: () => refusals.push(member),
    });
  return { clock, used, turns, ask, handled: countOf(runs), refused: countOf(refusals) };
}
