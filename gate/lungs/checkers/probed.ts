/**
 * Checkers of probes. A probe is one question to a node, with the answers that are right. A wrong answer fails. No
 * answer leaves the verdict open. So does a wrong answer to a control, which shows that the other probes could work.
 */
import { createFinding, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, InferOp } from 'aethel-chaos/plugin';
import type { PromiseId } from '../../promises.ts';
import { LATTICE_EVENTS } from '../../observations.ts';

type Asked = InferOp<typeof LATTICE_EVENTS.probe>;

export const PROBED: readonly Checker[] = [
  probed('members-only', 'non-members are rejected', 'P6'),
  probed('no-forgery', 'no forged record is merged', 'P6'),
  probed('starts-without-p2p', 'a node whose P2P fails to start says so, and serves', 'P4'),
  probed('newcomer-waits', 'a newcomer is not ready, and denies no key, before it has the data', 'P9'),
  probed('refuses-when-full', 'a node with a full disk refuses writes', 'P9'),
  probed('rolled-back', 'a rollback brings back the values and expiry times of the backup', 'P9'),
  probed('restored-copy', 'a restored node replaces no write that it has forgotten', 'P5'),
];

export function probed(name: string, claim: string, promise: PromiseId): Checker {
  return {
    name,
    claim,
    promises: [promise],
    needsRealNodes: true,
    begin: () => {
      const probes: Asked[] = [];
      return {
        add: (op) => void (LATTICE_EVENTS.probe.is(op) && op.value.check === name && probes.push(op)),
        evaluate: () => {
          const unexpected = probes.filter(
            ({ value: { wanted, found } }) => found === null || !wanted.includes(found),
          );
          const wrong = unexpected.filter(
            ({ value: { found, isControl } }) => found !== null && isControl !== true,
          );
          return requireCoverage(
            createFinding(
              wrong.map((probe) => ({ what: inWords(probe), at: probe.time, node: probe.node })),
              `${probes.length} probes`,
            ),
            [probes.some(({ value: { isControl } }) => isControl !== true), 'no probe was made'],
            ...unexpected.slice(0, 10).map((probe) => [false, inWords(probe)] as const),
          );
        },
      };
    },
  };
}

function inWords({ node, value: { what, wanted, found } }: Asked) {
  return found === null
    ? `${node}, ${what}: no answer`
    : `${node}, ${what}: ${found} instead of ${wanted.join(' / ')}`;
}
