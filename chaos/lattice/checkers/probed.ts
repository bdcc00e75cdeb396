/**
 * Checkers of probes. A probe is one question to a node, with the answers that are right. A wrong answer fails. No
 * answer leaves the verdict open. So does a wrong answer to a control, which shows that the other probes could work.
 */
import { judged, sometimes } from '../../core/checker.ts';
import type { Checker } from '../../core/checker.ts';
import type { LineOf } from '../../core/history/line.ts';
import type { PromiseId } from '../../core/util/promises.ts';

type Probe = LineOf<'probe'>;

export const PROBED: readonly Checker[] = [
  probed('members-only', 'non-members are rejected', 'P6'),
  probed('no-forgery', 'no forged record is merged', 'P6'),
  probed('starts-without-p2p', 'a node whose P2P fails to start says so, and serves', 'P4'),
  probed('newcomer-waits', 'a newcomer is not ready, and denies no key, before it has the data', 'P9'),
  probed('refuses-when-full', 'a node with a full disk refuses writes', 'P9'),
  probed('restored-copy', 'a restored node replaces no write that it has forgotten', 'P5'),
];

function probed(name: Probe['check'], claim: string, promise: PromiseId): Checker {
  return {
    name,
    claim,
    promises: [promise],
    needsRealNodes: true,
    begin: () => {
      const probes: Probe[] = [];
      return {
        take: (line) => void (line.type === 'probe' && line.check === name && probes.push(line)),
        verdict: () => {
          const unexpected = probes.filter(({ wanted, found }) => found === null || !wanted.includes(found));
          const wrong = unexpected.filter(({ found, isControl }) => found !== null && isControl !== true);
          return sometimes(
            judged(
              wrong.map((probe) => ({ what: inWords(probe), at: probe.at, node: probe.node })),
              `${probes.length} probes`,
            ),
            [probes.some(({ isControl }) => isControl !== true), 'no probe was made'],
            ...unexpected.slice(0, 10).map((probe) => [false, inWords(probe)] as const),
          );
        },
      };
    },
  };
}

function inWords({ node, what, wanted, found }: Probe) {
  return found === null
    ? `${node}, ${what}: no answer`
    : `${node}, ${what}: ${found} instead of ${wanted.join(' / ')}`;
}
