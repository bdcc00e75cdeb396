import type { SyncMode } from '../../../node/protocol/events.ts';
import { isolate } from '../../faults/grudges.ts';
import type { FaultSpec } from '../../faults/registry.ts';
import { onLungs, type Lungs } from '../../faults/schema.ts';
import type { HistoryLine } from '../../history/line.ts';
import { carried } from './carried.ts';
import { modeHonesty } from './mode-honesty.ts';
import { judge } from '../../../test/support/lab/judge.ts';
import { NODES, Story } from '../../../test/support/lab/story.ts';

const CUT_AT = 1_000;
const LIFTED_AT = 10_000;

function cut(lungs: Lungs): FaultSpec {
  return { kind: 'partition', grudges: isolate(NODES, 'a'), ...onLungs(lungs), how: 'drop' };
}

/** The first fault is lifted on some nodes from this time on. */
function lifting(spec: FaultSpec, at: number): HistoryLine {
  return { type: 'fault', at, id: 0, phase: 'lifting', spec, nodes: [] };
}

/** `a` is cut off on P2P, says HTTP, and comes back. */
function cutOff(lungs: Lungs = 'p2p'): Story {
  const story = new Story();
  story.mark('steady', 0);
  for (const node of NODES) story.status(node, 0, 'P2P', 2, 2);
  story.fault(cut(lungs), CUT_AT, LIFTED_AT);
  story.status('a', 2_000, 'HTTP', 0, 2);
  story.status('a', 11_000, 'P2P', 2, 2);
  story.mark('recovered', 25_000);
  return story;
}

describe('an honest mode', () => {
  it('says HTTP while gossip is cut, and P2P before and after', () => {
    expect(judge(modeHonesty, cutOff().lines)).toMatchObject({ verdict: 'pass' });
  });

  it('does not keep saying P2P', () => {
    const liar = cutOff().changed('status', (line) => (line.mode === 'HTTP' ? null : line));
    expect(judge(modeHonesty, liar).violations.map(({ text }) => text)).toEqual([
      'a reported P2P for 8950 ms, while HTTP carried the data',
    ]);
  });

  it('comes back', () => {
    const stuck = cutOff().changed('status', (line) => (line.at > LIFTED_AT ? null : line));
    expect(judge(modeHonesty, stuck).verdict).toBe('fail');
  });

  it('does not say P2P in between', () => {
    const story = cutOff();
    story.status('a', 4_000, 'P2P', 1, 2);
    story.status('a', 5_000, 'HTTP', 0, 2);
    expect(judge(modeHonesty, story.inOrder()).verdict).toBe('fail');
  });

  /** `a` is cut off until `liftedAt`, and says these modes. */
  function saying(lungs: Lungs, liftedAt: number, modes: Record<number, SyncMode>): Story {
    const story = new Story();
    story.mark('steady', 0);
    for (const node of NODES) story.status(node, 0, 'P2P', 2, 2);
    story.fault(cut(lungs), CUT_AT, liftedAt);
    for (const [at, mode] of Object.entries(modes)) story.status('a', Number(at), mode, 2, 2);
    story.mark('recovered', 80_000);
    return story;
  }

  it.each([
    ['just before the heal', saying('both', 61_000, { 60_900: 'NONE', 61_200: 'P2P' }), 'P2P for 59850'],
    [
      'at both ends',
      saying('p2p', 11_000, { 1_500: 'HTTP', 1_900: 'P2P', 10_900: 'HTTP', 11_200: 'P2P' }),
      'P2P for 9000',
    ],
    ['long after the heal', saying('p2p', 11_000, { 1_500: 'HTTP', 70_000: 'P2P' }), 'HTTP for 59000'],
  ])('is not right only %s', (_, story, text) => {
    const { verdict, violations } = judge(modeHonesty, story.inOrder());
    expect(verdict).toBe('fail');
    expect(violations[0]?.text).toContain(`a reported ${text} ms`);
  });

  it('may come late on a slow machine, or from a node that did not answer', () => {
    const slow = saying('both', 61_000, { 5_500: 'NONE', 61_200: 'P2P' });
    expect(judge(modeHonesty, slow.inOrder()).verdict).toBe('pass');
    const silent = saying('both', 61_000, { 9_000: 'NONE', 61_200: 'P2P' });
    silent.lines.push({ type: 'unreachable', at: 3_000, node: 'a', reason: 'no answer' });
    expect(judge(modeHonesty, silent.inOrder()).verdict).toBe('pass');
    const stalled = saying('both', 61_000, { 9_000: 'NONE', 61_200: 'P2P' });
    stalled.lines.push({ type: 'lag', at: 3_000, loopMs: 400, stalledMs: null });
    expect(judge(modeHonesty, stalled.inOrder()).verdict).toBe('unknown');
  });

  it('names no lung by which it reaches nobody', () => {
    const story = cutOff();
    story.status('b', 700, 'P2P', 0, 2);
    expect(judge(modeHonesty, story.inOrder()).verdict).toBe('fail');
  });

  it('does not switch where nothing happened', () => {
    const story = cutOff();
    story.status('b', 5_000, 'HTTP', 1, 2);
    expect(judge(modeHonesty, story.inOrder()).verdict).toBe('fail');
  });

  it('is NONE where both lungs are cut, and P2P where only HTTP is', () => {
    const none = cutOff('both').changed('status', (line) =>
      line.mode === 'HTTP' ? { ...line, mode: 'NONE' } : line,
    );
    expect(judge(modeHonesty, none).verdict).toBe('pass');
    expect(judge(modeHonesty, cutOff('both').lines).verdict).toBe('fail');
    expect(judge(modeHonesty, cutOff('http').lines).verdict).toBe('fail');
  });

  it('is not asked of a node that is down, and does not count those that are as reachable', () => {
    const story = new Story();
    story.mark('steady', 0);
    for (const node of NODES) story.status(node, 0, 'P2P', 2, 2);
    story.fault({ kind: 'kill', nodes: ['b', 'c'] }, CUT_AT, LIFTED_AT, ['b', 'c']);
    story.status('a', 2_000, 'NONE', 0, 0);
    story.status('a', 11_000, 'P2P', 2, 2);
    story.mark('recovered', 25_000);
    expect(judge(modeHonesty, story.lines).verdict).toBe('pass');
    const liar = story.changed('status', (line) => (line.mode === 'NONE' ? null : line));
    expect(judge(modeHonesty, liar).verdict).toBe('fail');
  });

  it('follows the operator', () => {
    const story = cutOff();
    story.lines.push({ type: 'force', at: 12_000, node: 'b', mode: 'HTTP' });
    expect(judge(modeHonesty, story.inOrder()).verdict).toBe('fail');
    story.status('b', 12_100, 'HTTP', 2, 2);
    expect(judge(modeHonesty, story.inOrder()).verdict).toBe('pass');
  });

  it('expects NONE from a node whose forced lung is cut', () => {
    const story = cutOff();
    story.lines.unshift({ type: 'force', at: 0, node: 'a', mode: 'P2P' });
    expect(judge(modeHonesty, story.inOrder()).verdict).toBe('fail');
    const none = story.changed('status', (line) => (line.mode === 'HTTP' ? { ...line, mode: 'NONE' } : line));
    expect(judge(modeHonesty, none).verdict).toBe('pass');
  });

  it('is not known where no node had to leave P2P, or one never told its mode', () => {
    const calm = cutOff().changed('fault', () => null);
    expect(
      judge(
        modeHonesty,
        calm.filter((line) => line.type !== 'status' || line.at === 0),
      ).verdict,
    ).toBe('unknown');
    const silent = cutOff().changed('status', (line) => (line.node === 'c' ? null : line));
    expect(judge(modeHonesty, silent).verdict).toBe('unknown');
  });
});

describe('writes cross the cut', () => {
  function crossing(): Story {
    const story = cutOff();
    for (const at of [2_000, 3_000, 4_000]) {
      for (const node of NODES) {
        story.write(node, at, `fact/${node}/${at}`, at);
        for (const reader of NODES.filter((other) => other !== node))
          story.seen(reader, at + 300, `fact/${node}/${at}`);
      }
    }
    return story;
  }

  it('all of them, before the heal', () => {
    expect(judge(carried, crossing().inOrder())).toMatchObject({
      verdict: 'pass',
      detail: '12 writes crossed',
    });
  });

  it.each([
    ['from the cut node', 'b', 'fact/a/2000'],
    ['to the cut node', 'a', 'fact/b/2000'],
  ])('not so when one %s does not arrive, or only after the heal', (_, reader, key) => {
    const isIt = (line: { readonly node: string; readonly key: string }) =>
      line.node === reader && line.key === key;
    const missing = crossing().changed('seen', (line) => (isIt(line) ? null : line));
    expect(
      judge(
        carried,
        missing.toSorted((a, b) => a.at - b.at),
      ).verdict,
    ).toBe('fail');
    const late = crossing().changed('seen', (line) => (isIt(line) ? { ...line, at: LIFTED_AT + 1 } : line));
    expect(
      judge(
        carried,
        late.toSorted((a, b) => a.at - b.at),
      ).verdict,
    ).toBe('fail');
  });

  it.each([
    [8_000, { verdict: 'pass', detail: '12 writes crossed' }],
    [2_500, { verdict: 'fail' }],
  ])('not counting one of %i ms that arrives while the cut is being lifted', (at, finding) => {
    const story = crossing();
    story.lines.push(lifting(cut('p2p'), 9_500));
    story.write('a', at, 'fact/a/held', at);
    for (const reader of ['b', 'c']) story.seen(reader, 9_900, 'fact/a/held');
    expect(judge(carried, story.inOrder())).toMatchObject(finding);
  });

  it('is not known when hardly anything was written meanwhile, or both lungs were cut', () => {
    expect(judge(carried, cutOff().lines).verdict).toBe('unknown');
    expect(judge(carried, cutOff('both').lines).verdict).toBe('unknown');
  });
});
