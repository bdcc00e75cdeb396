/** Backups by mutation: whatever is not the file that a node signed is refused. */
import { pickIntegerBelow, type Rng } from '../../../sim/rng.ts';
import { CodecError } from '../../protocol/codec.ts';
import { readBackup, testBackup } from '../support/backup.ts';
import { mutated, type Failure, type Fuzzer } from './fuzzer.ts';

const FILE = testBackup();

export function backups(): Fuzzer {
  return { attempt };
}

async function attempt(rng: Rng): Promise<Failure | null> {
  const bytes = mutated(FILE, rng);
  if (bytes.equals(FILE)) return null;
  const input = bytes.toString('hex');
  try {
    readBackup(bytes, 1 + pickIntegerBelow(rng, bytes.length + 1));
    return { what: 'believed, though it was changed', input };
  } catch (error) {
    return error instanceof CodecError ? null : { what: String(error), input };
  }
}
