import type { NodeId, RecordId } from '../ids.ts';
import { Step } from '../step.ts';
import { Repair } from './repair.ts';

const MEMBERS = ['a', 'b', 'c'] as NodeId[];
/** not reachable */
const SILENT = 'b';

describe('the repair of lost bytes', () => {
  it('asks one reachable member after the other, and all of them again after a pause', () => {
    const { asked, ask } = repairOf(['1'] as RecordId[]);
    for (const atMs of [0, 100, 200, 300, 5_000, 5_300]) ask(atMs);
    expect(asked.map(({ peer, atMs }) => [peer, atMs])).toEqual([
      ['a', 0],
      ['c', 100],
      ['a', 5_300],
    ]);
  });

  it('goes on with a member that returns some', () => {
    const lost = Array.from({ length: 50 }, (_, n) => `${n}` as RecordId);
    const { asked, ask } = repairOf(lost, (want) => lost.splice(0, want.length));
    for (const atMs of [0, 100, 200]) ask(atMs);
    expect(asked.map(({ peer, want }) => [peer, want])).toEqual([
      ['a', 32],
      ['a', 18],
    ]);
  });

  it('gets to the records behind those that no member has', () => {
    const lost = Array.from({ length: 100 }, (_, n) => `${n}` as RecordId);
    const { ask } = repairOf(lost, (want) => {
      for (const id of want) if (Number(id) >= 40) lost.splice(lost.indexOf(id), 1);
    });
    for (let atMs = 0; atMs < 60_000; atMs += 500) ask(atMs);
    expect(lost).toHaveLength(40);
  });

  it('waits for an answer before it asks again', () => {
    const { asked, ask } = repairOf(['1'] as RecordId[]);
    ask(0, false);
    ask(60_000, false);
    expect(asked).toHaveLength(1);
  });
});

function repairOf(lost: RecordId[], answer: (want: readonly RecordId[]) => void = () => undefined) {
  const step = new Step();
  const asked: { readonly peer: NodeId; readonly atMs: number; readonly want: number }[] = [];
  const repair = new Repair({
    step,
    bodies: {
      listLostIds: (from: number, count: number) => lost.slice(from, from + count),
      unreachableCount: 0,
      get lostCount() {
        return lost.length;
      },
    },
    scrub: { advance: () => undefined },
    exchanges: {
      requestRecords: (peer, _lung, want) => {
        asked.push({ peer, atMs: step.now, want: want.length });
        answer(want);
      },
    },
    reach: { chooseLung: (id) => (id === SILENT ? null : 'p2p') },
    listPeerIds: () => MEMBERS,
  });
  const ask = (atMs: number, isAnswered = true): void => {
    step.begin({ wallMs: 0, monotonicMs: atMs });
    const before = asked.length;
    repair.onTick();
    if (isAnswered && asked.length > before) repair.onRequestFinished();
  };
  return { asked, ask };
}
