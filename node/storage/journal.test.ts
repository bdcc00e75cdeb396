import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import fc from 'fast-check';
import { useDirectory } from '../../test/support/directory.ts';
import { decodeMark, encodeMark, Journal, readJournal } from './journal.ts';
import { volume } from '../../test/support/volume.ts';

const HALF = 1_048_576;

describe('the journal', () => {
  let dir: string;
  useDirectory((directory) => {
    dir = directory;
  });

  const texts = (mark: Journal['mark']) => {
    const { frames, isDamaged } = readJournal(dir, decodeMark(encodeMark(mark)));
    return { frames: frames.map(String), isDamaged };
  };
  const change = async (at: number, to: (byte: number) => number): Promise<void> => {
    const file = await readFile(join(dir, 'journal'));
    file[at] = to(file[at] ?? 0);
    await writeFile(join(dir, 'journal'), file);
  };

  it('returns the frames from a mark on, in order, across both halves', async () => {
    const journal = new Journal(dir);
    const first = journal.mark;
    await journal.append(Buffer.from('one'));
    await journal.append(Buffer.from('two'));
    journal.turn();
    const second = journal.mark;
    await journal.append(Buffer.from('three'));
    journal.close();
    expect(texts(first)).toEqual({ frames: ['one', 'two', 'three'], isDamaged: false });
    expect(texts(second)).toEqual({ frames: ['three'], isDamaged: false });
  });

  it('goes on after 2^32 frames', async () => {
    const journal = new Journal(dir, 2 ** 32 - 1);
    const { mark } = journal;
    for (const text of ['last', 'first']) await journal.append(Buffer.from(text));
    journal.turn();
    await journal.append(Buffer.from('second'));
    journal.close();
    expect(texts(mark)).toEqual({ frames: ['last', 'first', 'second'], isDamaged: false });
    expect(texts(journal.mark)).toEqual({ frames: ['second'], isDamaged: false });
  });

  it('ignores frames of earlier rounds and of other processes', async () => {
    const before = new Journal(dir);
    for (let n = 0; n < 20; n += 1) await before.append(Buffer.from(`old ${n}`));
    before.close();
    const journal = new Journal(dir);
    const { mark } = journal;
    await journal.append(Buffer.from('new'));
    journal.turn();
    journal.turn();
    expect(texts(journal.mark)).toEqual({ frames: [], isDamaged: false });
    await journal.append(Buffer.from('newest'));
    journal.close();
    expect(texts(journal.mark)).toEqual({ frames: ['newest'], isDamaged: false });
    // What was there is overwritten: whoever asks for it hears that something is missing, not of other frames.
    expect(texts(mark).frames).not.toContain('newest');
  });

  it('accepts half of the file per round', async () => {
    const journal = new Journal(dir);
    const big = Buffer.alloc(300_000);
    let count = 0;
    for (; journal.hasRoomFor(big); count += 1) await journal.append(big);
    expect(count).toBe(3);
    journal.turn();
    expect(journal.hasRoomFor(big)).toBe(true);
    journal.close();
  });

  it('drops a broken last frame, which was never acknowledged', async () => {
    const journal = new Journal(dir);
    const { mark } = journal;
    await journal.append(Buffer.from('whole'));
    const at = journal.bytes + (mark.name % 2n === 0n ? 0 : HALF);
    await journal.append(Buffer.alloc(2_000, 'x'));
    journal.close();
    expect(readJournal(dir, mark).hasBrokenEnd).toBe(false);
    await change(at + 1_600, (byte) => byte ^ 1);
    expect(readJournal(dir, mark).hasBrokenEnd).toBe(true);
    expect(texts(mark)).toEqual({ frames: ['whole'], isDamaged: false });
  });

  it('reports a broken frame that is followed by others, in the same round or the next', async () => {
    const journal = new Journal(dir);
    const { mark } = journal;
    const start = mark.name % 2n === 0n ? 0 : HALF;
    for (const text of ['one', 'two']) await journal.append(Buffer.from(text));
    await change(start + 24, () => 0);
    expect(texts(mark)).toEqual({ frames: ['two'], isDamaged: true });
    await change(start + 24, () => 'o'.charCodeAt(0));
    expect(texts(mark).isDamaged).toBe(false);
    journal.turn();
    await journal.append(Buffer.from('three'));
    journal.close();
    await change(start + 512 + 24, () => 0);
    expect(texts(mark)).toEqual({ frames: ['one', 'three'], isDamaged: true });
  });

  it('finds every acknowledged frame, whichever sectors of the last write are missing', async () => {
    const contents = fc.array(fc.uint8Array({ minLength: 1, maxLength: 3_000 }), { maxLength: 12 });
    await fc.assert(
      fc.asyncProperty(
        contents,
        fc.array(fc.boolean(), { minLength: 8, maxLength: 8 }),
        async (list, there) => {
          await rm(join(dir, 'journal'), { force: true });
          const journal = new Journal(dir);
          const { mark } = journal;
          for (const [i, content] of list.entries()) {
            // A turn in the middle: what is before it is not in LMDB yet.
            if (i === 5) journal.turn();
            await journal.append(content);
          }
          const half = journal.mark.name % 2n === 0n ? 0 : HALF;
          const from = half + journal.bytes;
          const before = await readFile(join(dir, 'journal'));
          await journal.append(Buffer.alloc(3_000, 7));
          journal.close();
          const after = await readFile(join(dir, 'journal'));
          const torn = Buffer.from(before);
          for (const [i, isThere] of there.entries()) {
            const at = from + 512 * i;
            if (isThere) after.copy(torn, at, at, at + 512);
          }
          await writeFile(join(dir, 'journal'), torn);
          const { frames, isDamaged } = readJournal(dir, mark);
          expect(isDamaged).toBe(false);
          expect(frames.slice(0, list.length).map((frame) => frame.toString('hex'))).toEqual(
            list.map((content) => Buffer.from(content).toString('hex')),
          );
          expect(frames.length - list.length).toBeLessThanOrEqual(1);
        },
      ),
      { numRuns: volume(8, 30) },
    );
  });
});
