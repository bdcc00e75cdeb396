/** A node that was restored from an old copy, and is not told so, replaces none of the writes that it forgot. */
import assert from 'node:assert/strict';
import { haveEqualRoots, startHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

type Pair = ReturnType<typeof pair>;

describe.each([
  { copied: 'between two runs', restarts: true, clockOffsetMs: 0 },
  { copied: 'while it ran', restarts: false, clockOffsetMs: 0 },
  { copied: 'while it ran, with a clock that goes back', restarts: false, clockOffsetMs: -30_000 },
])('a node whose disk was copied $copied', ({ restarts, clockOffsetMs }) => {
  /** Only b, which is down, still has the value 0 that a wrote. */
  function restored(): Pair {
    const nodes = pair();
    const { a, b, write, restart, converge } = nodes;
    write(a, '100');
    const copy = a.createBackup();
    if (restarts) restart(a);
    write(a, '0');
    converge();
    b.kill();
    a.kill();
    a.restore(copy);
    a.clockOffsetMs = clockOffsetMs;
    a.start();
    return nodes;
  }

  it.each(['80', null])('keeps a forgotten write beside its second new one (%s)', (value) => {
    const { a, b, write, converge } = restored();
    write(a, '90');
    write(a, value);
    b.start();
    converge();
    for (const host of [a, b]) expect(valuesAt(host)).toEqual(['0', value]);
  });

  it('keeps it through twenty more restarts, until a write that knows it', () => {
    const { a, b, write, restart, converge } = restored();
    for (let run = 1; run <= 20; run += 1) {
      write(a, `${run}`);
      restart(a);
    }
    b.start();
    converge();
    expect(valuesAt(b)).toEqual(['0', '20']);
    write(a, '5');
    converge();
    expect(valuesAt(b)).toEqual(['5']);
  });
});

it('names few ranges after many restarts, and still replaces the value of an old copy', () => {
  const { a, b, write, restart, converge } = pair();
  write(a, '0');
  converge();
  const copy = b.createBackup();
  for (let run = 1; run <= 10; run += 1) {
    restart(a);
    converge();
    for (const value of ['1', '2', '3']) write(a, value);
  }
  expect(a.core.state.get('balance')?.winner.context).toHaveLength(3);
  b.kill();
  b.restore(copy);
  b.start();
  converge();
  expect(valuesAt(b)).toEqual(['3']);
});

function pair() {
  const world = new World({ ...WORLD_DEFAULTS, seed: 1 });
  const [a, b] = startHosts(world, 1, 2);
  assert(a !== undefined && b !== undefined);
  const converge = (): void => {
    world.runTo(world.now + 3_000);
    expect(haveEqualRoots([a, b])).toBe(true);
  };
  const write = (host: Host, value: string | null): void => {
    // Another key in between, so that the writes of one key are not neighbours.
    const entries = [
      { key: 'balance', value },
      { key: 'other', value: '1' },
    ];
    host.write(entries, (outcome) => expect(outcome.ok).toBe(true));
    world.runTo(world.now + 100);
  };
  const restart = (host: Host): void => {
    host.kill();
    host.start();
  };
  converge();
  return { a, b, write, restart, converge };
}

function valuesAt(host: Host): readonly (string | null)[] {
  return host.core.state
    .getLiveRecords('balance')
    .map(({ value }) => value)
    .toSorted((a, b) => String(a).localeCompare(String(b)));
}
