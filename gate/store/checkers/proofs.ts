/**
 * P8: for every key there is a proof that a third party can check offline. Each proof in the history must lead to a
 * root that its node has signed, and must prove what the node answered, siblings included.
 */
import { CallTracker, createFinding, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, Violation } from 'aethel-chaos/plugin';
import { verifyDocument } from '../../../node/protocol/state/proof/proof-document.ts';
import type { NodeId } from '../../../node/protocol/ids.ts';
import { parseJsonOrText } from '../../util/json.ts';
import { extractLabel } from '../../keys.ts';
import { STORE } from '../calls.ts';

export const proofs: Checker = {
  name: 'proofs',
  claim: 'every proof verifies offline, and proves the answer',
  promises: ['P8'],
  begin: () => {
    const calls = new CallTracker();
    const violations: Violation[] = [];
    const counts = { present: 0, absent: 0 };
    return {
      add(op) {
        const call = calls.add(op);
        if (!STORE.prove.is(call) || call.outcome !== 'ok') return;
        const [{ endedAt: at, node }, { key }, { found, proof, signer }] = [call, call.input, call.output];
        const proven = verifyDocument(proof, signer as NodeId);
        const records = proven.ok && proven.winner !== null ? [proven.winner, ...proven.siblings] : [];
        const labels = records.map(({ value }) =>
          value === null ? null : extractLabel(parseJsonOrText(value)),
        );
        if (proven.ok && proven.key === key && textOf(labels) === textOf(found.values))
          counts[typeof labels[0] === 'string' ? 'present' : 'absent'] += 1;
        else if (proven.ok)
          violations.push({ what: `the proof of ${key} from ${node} does not prove its answer`, at, node });
        else
          violations.push({
            what: `the proof of ${key} from ${node} is invalid: ${proven.reason}`,
            at,
            node,
          });
      },
      evaluate: () =>
        requireCoverage(
          createFinding(
            violations,
            `${counts.present} proofs of presence and ${counts.absent} of absence verified`,
          ),
          [counts.present > 0, 'a proof of presence'],
          [counts.absent > 0, 'a proof of absence'],
        ),
    };
  },
};

/** The winner, and all values. Readers need not be told of deletes that hide no value. */
function textOf(labels: readonly (string | null)[]): string {
  return JSON.stringify([labels[0] ?? null, ...labels.filter((label) => label !== null)]);
}
