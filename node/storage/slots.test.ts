import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { acquireSlot, type Slot } from './slots.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { FULL_VOLUME } from '../../chaos/test/support/volume.ts';
import { StorageFailedError } from '../errors.ts';
import { BYTE_RANGE_LOCKS } from '../test/support/byte-range-locks.ts';
import { needs, SIGNALS } from '../../chaos/test/support/requirements.ts';
import { expectFileMode } from '../../chaos/test/support/file-mode.ts';

const TAKER = fileURLToPath(new URL('../test/support/slot-taker.ts', import.meta.url));

describe('slots', () => {
  let parent: string;
  let dir: string;
  let held: Slot[];
  let children: ChildProcess[];
  beforeEach(() => {
    parent = newDirectory();
    dir = join(parent, 'state');
    held = [];
    children = [];
  });
  afterEach(async () => {
    for (const slot of held) slot.release();
    await Promise.all(children.map((child) => end(child, 'SIGKILL')));
  });

  const take = async (preferredSlot: number | null = null, gracePeriodMs = 50): Promise<Slot> => {
    const slot = await acquireSlot({ dir, preferredSlot, gracePeriodMs });
    held.push(slot);
    return slot;
  };
  /** A replica that lived once: its slot holds state, and is free. */
  const leave = (...numbers: readonly number[]): void => {
    for (const number of numbers) {
      mkdirSync(join(dir, `slot-${number}`), { recursive: true });
      writeFileSync(join(dir, `slot-${number}`, 'identity.key'), 'x');
    }
  };
  const start = (...args: readonly string[]): ChildProcess => {
    const child = fork(TAKER, [dir, ...args], {
      execArgv: [],
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    children.push(child);
    return child;
  };

  needs(BYTE_RANGE_LOCKS).it('are taken lowest first, each once', async () => {
    expect((await take()).number).toBe(0);
    expect((await take()).number).toBe(1);
    held[0]?.release();
    expect((await take()).number).toBe(0);
    expect((await take()).number).toBe(2);
  });

  needs(BYTE_RANGE_LOCKS).it('are directories for the user alone', async () => {
    const slot = await take();
    expect(slot.dir).toBe(join(dir, 'slot-0'));
    expectFileMode(slot.dir, 0o700);
  });

  needs(BYTE_RANGE_LOCKS).it('say whether they hold state, and which others do', async () => {
    leave(0, 2);
    expect(await take(0)).toMatchObject({ number: 0, isNew: false, otherSlots: [other(2)] });
    expect(await take()).toMatchObject({ number: 2, isNew: false, otherSlots: [other(0)] });
    expect(await take()).toMatchObject({ number: 1, isNew: true, otherSlots: [other(0), other(2)] });
  });

  needs(BYTE_RANGE_LOCKS).it('go to the replica of their number', async () => {
    leave(0, 1, 2);
    expect((await take(2)).number).toBe(2);
    expect((await take(0)).number).toBe(0);
    expect((await take(0)).number).toBe(1);
    expect((await take(0)).number).toBe(3);
  });

  needs(BYTE_RANGE_LOCKS).it(
    'with state are taken by a new replica when nobody else comes for them',
    async () => {
      leave(0, 1);
      expect(await take(6)).toMatchObject({ number: 0, isNew: false });
    },
  );

  needs(BYTE_RANGE_LOCKS).it('go to a replica without a number by their last write', async () => {
    leave(0, 1, 2);
    for (const [number, seconds] of [100, 300, 200].entries()) {
      const file = join(dir, `slot-${number}`, 'store', 'data.mdb');
      mkdirSync(dirname(file));
      writeFileSync(file, 'x');
      utimesSync(file, seconds, seconds);
    }
    expect([await take(), await take(), await take()].map(({ number }) => number)).toEqual([1, 2, 0]);
  });

  needs(BYTE_RANGE_LOCKS).it(
    'with state are left to their previous owners by a replica that starts earlier',
    async () => {
      leave(0, 1);
      const newcomer = acquireSlot({ dir, preferredSlot: 2, gracePeriodMs: 20_000 });
      expect((await take(1)).number).toBe(1);
      expect((await take(0)).number).toBe(0);
      held.push(await newcomer);
      expect(held.at(-1)).toMatchObject({ number: 2, isNew: true });
    },
  );

  it('need a directory that can be created', async () => {
    writeFileSync(join(parent, 'file'), '');
    const taken = acquireSlot({ dir: join(parent, 'file'), preferredSlot: null });
    await expect(taken).rejects.toMatchObject({ constructor: StorageFailedError });
  });

  needs(FULL_VOLUME, BYTE_RANGE_LOCKS).it(
    'are taken by twenty processes at once, one each',
    async () => {
      const said = await Promise.all(Array.from({ length: 20 }, () => saidBy(start())));
      expect(said.map(({ number }) => number).toSorted((a, b) => a - b)).toEqual([...Array(20).keys()]);
    },
    60_000,
  );

  needs(BYTE_RANGE_LOCKS, SIGNALS).it(
    'are free once their holder was killed, but not while it is frozen',
    async () => {
      const first = start('0', 'state');
      const second = start('1', 'state');
      await Promise.all([saidBy(first), saidBy(second)]);
      second.kill('SIGSTOP');
      await end(first, 'SIGKILL');
      expect(await take()).toMatchObject({ number: 0, isNew: false });
      expect((await take()).number).toBe(2);
      await end(second, 'SIGKILL');
      expect((await take()).number).toBe(1);
    },
    60_000,
  );
});

function other(number: number): unknown {
  return { number, createdAtMs: expect.any(Number) };
}

interface Said {
  readonly number: number;
}

async function saidBy(child: ChildProcess): Promise<Said> {
  const [message] = await once(child, 'message');
  return message as Said;
}

async function end(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill(signal);
  await once(child, 'exit');
}
