/**
 * What a node does with a delta of 10,000 records: it decodes the message, verifies, merges and computes its root. One
 * thread, without network or disk. The same records are measured twice: in commits, and with a signature each.
 */
import { setImmediate } from 'node:timers/promises';
import { ByteReader, ByteWriter } from '../../node/protocol/codec.ts';
import { readRecords, writeRecords } from '../../node/protocol/record-list.ts';
import {
  signRecord,
  trustStored,
  verifySigned,
  type SignedRecord,
} from '../../node/protocol/state/record.ts';
import { identityFromSeed, SEED_BYTES } from '../../node/protocol/state/signature.ts';
import { signaturesOf } from '../../node/signing/signatures.ts';
import { recordsOf } from '../full-store.ts';
import { takeTurns } from '../measure.ts';
import type { Row } from '../suite.ts';
import { addTo, replicaOf } from '../sync-twins.ts';

const WHAT = 'merge of a delta of 10,000 records';
const BEFORE = 'a signature each';
const RECORDS = 10_000;
const ROUNDS = 7;
const MESSAGE_BYTES_MAX = 4_194_304;

export async function deltaRow(signal: AbortSignal): Promise<Row> {
  const author = identityFromSeed(new Uint8Array(SEED_BYTES).fill(7));
  const sign = (bytes: Uint8Array): Uint8Array => author.sign(bytes);
  const records = [...recordsOf(author, RECORDS, sign)];
  const inCommits = messageOf(records);
  const oneByOne = messageOf(records.map((record) => signRecord(record, sign)));
  const round = (message: Uint8Array) => async (): Promise<number> => {
    // Yield, so that Ctrl-C is handled.
    await setImmediate(undefined, { signal });
    return merge(message);
  };
  const ms = await takeTurns({ ours: round(inCommits), before: round(oneByOne) }, ROUNDS);
  return { what: WHAT, unit: 'ms', better: 'lower', ours: ms.ours, peers: { [BEFORE]: ms.before } };
}

function messageOf(records: readonly SignedRecord[]): Uint8Array {
  const writer = new ByteWriter(MESSAGE_BYTES_MAX);
  writeRecords(writer, records);
  return writer.finish();
}

/** @returns ms */
function merge(message: Uint8Array): number {
  const replica = replicaOf([]);
  const startedAt = performance.now();
  const records = readRecords(new ByteReader(message), MESSAGE_BYTES_MAX);
  if (!signaturesOf(records).signed.every(verifySigned)) throw new Error('a signature of ours is wrong');
  addTo(replica, records.map(trustStored));
  replica.root();
  const ms = performance.now() - startedAt;
  if (replica.size() !== RECORDS) throw new Error(`only ${replica.size()} records were merged`);
  return ms;
}
