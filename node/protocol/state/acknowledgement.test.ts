/** `node/test/vectors/ack-v1.json`: acknowledgements. */
import { readFileSync } from 'node:fs';
import { testCommits, testIdentity } from '../../../test/support/records.ts';
import type { NodeId, RecordId } from '../ids.ts';
import {
  createAcknowledgementSigner,
  encodeAckStatement,
  isValidAcknowledgement,
} from './acknowledgement.ts';

interface AckVector {
  readonly member: NodeId;
  readonly records: readonly RecordId[];
  /** hex */
  readonly statement: string;
  readonly signature: string;
}

const FILE = new URL('../../test/vectors/ack-v1.json', import.meta.url);
const ada = testIdentity(1);
const bob = testIdentity(2);
const records = testCommits(ada, [1, 3]).flat();
const acknowledge = createAcknowledgementSigner(bob.id, (bytes) => bob.sign(bytes));
const signature = acknowledge(records, 0);

it('the vectors of acknowledgements are kept to', () => {
  const made = [records.slice(0, 1), records].map((some): AckVector => ({
    member: bob.id,
    records: some.map(({ id }) => id),
    statement: hexOf(encodeAckStatement(bob.id, some)),
    signature: hexOf(acknowledge(some, 0)),
  }));
  expect(made).toEqual(JSON.parse(readFileSync(FILE, 'utf8')));
});

describe('an acknowledgement', () => {
  it('is of these records in this order, by this member', () => {
    expect(isValidAcknowledgement(signature, bob.id, records)).toBe(true);
    expect(isValidAcknowledgement(signature, ada.id, records)).toBe(false);
    expect(isValidAcknowledgement(signature, bob.id, records.slice(1))).toBe(false);
    expect(isValidAcknowledgement(signature, bob.id, records.toReversed())).toBe(false);
  });

  it('is not given when some of the records were refused', () => {
    const none = acknowledge(records, 1);
    expect(none).toHaveLength(0);
    expect(isValidAcknowledgement(none, bob.id, records)).toBe(false);
  });
});

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
