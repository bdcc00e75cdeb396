/** Record ids for tests, the same in every run. */
import { hash } from 'node:crypto';
import type { RecordId } from '../../protocol/ids.ts';

/** The nth id of a family. */
export function testId(family: string | number, n: number): RecordId {
  return hash('sha256', `${family} ${n}`, 'hex') as RecordId;
}
