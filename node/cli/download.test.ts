import { hash } from 'node:crypto';
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable, Writable } from 'node:stream';
import { BACKED_UP, readBackup, testBackup } from '../test/support/backup.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { PartialDownload } from '../backup/partial-download.ts';
import { EXIT_CODE } from '../errors.ts';
import type { CommandContext } from './command.ts';
import { printBackup, saveBackup } from './download.ts';
import { needs, SYMBOLIC_LINKS } from '../../chaos/test/support/requirements.ts';

const GOOD = testBackup();
const DIGEST_BYTES = 32;

describe.each([
  ['lacks a record of its signed root', testBackup(BACKED_UP.slice(2)), 'was signed'],
  ['has a changed value', withChangedValue(), 'wrong signature'],
])('a backup that has the right checksum, but %s', (_what, bytes, reason) => {
  const refusal = { exitCode: EXIT_CODE.negativeResult, message: expect.stringContaining(reason) };

  it('does not replace the earlier file', async () => {
    const file = join(newDirectory(), 'backup');
    writeFileSync(file, 'earlier');
    await expect(saveBackup(callOf(bytes), file)).rejects.toMatchObject(refusal);
    expect([readdirSync(dirname(file)), readFileSync(file, 'utf8')]).toEqual([['backup'], 'earlier']);
  });
});

it('fails on standard output if the backup is cut off', async () => {
  await expect(printBackup(callOf(GOOD.subarray(0, -1)))).rejects.toMatchObject({
    exitCode: EXIT_CODE.refused,
    message: expect.stringContaining('cut off'),
  });
});

it('saves and prints a good backup', async () => {
  const file = join(newDirectory(), 'backup');
  const printed: Uint8Array[] = [];
  await saveBackup(callOf(GOOD), file);
  await printBackup(callOf(GOOD, printed));
  for (const bytes of [readFileSync(file), Buffer.concat(printed)])
    expect(readBackup(bytes).note).toEqual(readBackup(GOOD).note);
});

needs(SYMBOLIC_LINKS).it('replaces nothing but a regular file', async () => {
  const directory = newDirectory();
  const link = join(directory, 'stdout');
  symlinkSync('elsewhere', link);
  for (const file of [link, directory, `${directory}/new/`, ''])
    await expect(saveBackup(callOf(GOOD), file)).rejects.toThrow('is not a regular file');
  expect(readdirSync(directory)).toEqual(['stdout']);
});

it.each(['ENOSPC', 'EDQUOT', 'EFBIG'])(
  'reports %s as an error of the file, without another try',
  async (code) => {
    const full = new Writable({
      write: (_piece, _encoding, done) => done(Object.assign(new Error(code), { code })),
    });
    import.meta.jest.spyOn(PartialDownload.prototype, 'createAttemptStream').mockReturnValueOnce(full);
    const saved = saveBackup(callOf(GOOD), join(newDirectory(), 'backup'));
    await expect(saved).rejects.toMatchObject({ exitCode: EXIT_CODE.store });
  },
);

/** As from a node whose memory is damaged: it computes the checksum from the wrong bytes. */
function withChangedValue(): Buffer {
  const body = Buffer.from(GOOD.subarray(0, -DIGEST_BYTES));
  body.write('"old"', body.indexOf('"new"'));
  return Buffer.concat([body, hash('sha256', body, 'buffer')]);
}

/** A command whose node answers with these bytes, in two pieces. */
function callOf(bytes: Buffer, printed: Uint8Array[] = []): CommandContext {
  const requestStream = async (): Promise<Readable> =>
    Object.assign(Readable.from([bytes.subarray(0, 100), bytes.subarray(100)]), { headers: {} });
  return {
    createClient: () => ({ requestStream }),
    write: async (piece: Uint8Array) => {
      printed.push(piece);
    },
    warn: () => {},
  } as unknown as CommandContext;
}
