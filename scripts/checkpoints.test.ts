import { formatCheckpointOrigin, signCheckpoint } from '../node/protocol/state/log/checkpoint.ts';
import type { CommitLog } from '../node/protocol/state/log/commit-log.ts';
import { formatVerifierKey } from '../node/protocol/state/proof/signed-note.ts';
import { toBase64 } from '../node/protocol/state/proof/strict-json.ts';
import { logOf, testEntries } from '../test/support/commit-log.ts';
import { testIdentity } from '../test/support/records.ts';
import { verifyCheckpoints } from './checkpoints.ts';

const ada = testIdentity(1);
const honest = logOf(testEntries(9));
/** Its third commit was left out. */
const rewritten = logOf(testEntries(10).toSpliced(2, 1));
const old = answer(honest, 5);

it('accepts a log that goes on', () => {
  expect(verifyCheckpoints([old, answer(honest, 9, 5)], [], ada.id)).toMatchObject({
    hasContradiction: false,
    lines: expect.arrayContaining(['consistent: the 9 commits begin with the 5 from before']),
  });
});

it('finds two roots for one size', () => {
  expect(verifyCheckpoints([old, answer(rewritten, 5)], [], null)).toMatchObject({ hasContradiction: true });
});

it.each([
  ['a rewritten log', answer(rewritten, 9, 5), 'no valid proof'],
  ['a log that shrank', answer(honest, 4), 'shrank'],
  ['another verifier key', { ...old, verifier_key: 'x' }, 'differ from its checkpoint'],
  ['a missing proof', answer(honest, 9), 'no valid proof'],
  ['a log with another name', answer(logOf(testEntries(5, 1)), 5), 'different logs'],
  ['a changed size', { ...old, checkpoint: old.checkpoint.replace('\n5\n', '\n6\n') }, 'not signed'],
])('refuses %s', (_, newer, reason) => {
  expect(verifyCheckpoints([old, newer], [], null)).toEqual({
    ok: false,
    reason: expect.stringContaining(reason),
  });
});

it('refuses another signer than the expected one', () => {
  expect(verifyCheckpoints([old], [], testIdentity(2).id).ok).toBe(false);
});

function answer(log: CommitLog, size: number, from?: number) {
  const checkpoint = signCheckpoint({ name: log.name, size, root: log.computeRoot(size) as Uint8Array }, ada);
  const key = formatVerifierKey(formatCheckpointOrigin(ada.id, log.name), ada.id);
  const consistency = from && { from, proof: log.createConsistencyProof(from, size)?.map(toBase64) };
  return { success: true, peer_id: ada.id, checkpoint, verifier_key: key, size, size_min: 1, consistency };
}
