/**
 * Checkers of probes. A probe is one question to a node, with the answers that are right. A wrong answer fails. No
 * answer leaves the verdict open. So does a wrong answer to a control, which shows that the other probes could work.
 */
import { judged, sometimes } from '../../checkers/checker.ts';
import type { Checker } from '../../checkers/checker.ts';
import type { LineOf } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import type { PromiseId } from '../../kernel/promises.ts';

type Probe = LineOf<'probe'>;

export const PROBED: readonly Checker[] = [
  probed('members-only', 'P6'),
  probed('no-forgery', 'P6'),
  probed('starts-without-p2p', 'P4'),
  probed('newcomer-waits', 'P9'),
  probed('refuses-when-full', 'P9'),
  probed('restored-copy', 'P5'),
];

function probed(name: Probe['check'], promise: PromiseId): Checker {
  return {
    name,
    claim: say(`claim.${name}`),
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
              say('probe.count', { count: probes.length }),
            ),
            [probes.some(({ isControl }) => isControl !== true), say('probe.none')],
            ...unexpected.slice(0, 10).map((probe) => [false, inWords(probe)] as const),
          );
        },
      };
    },
  };
}

function inWords({ node, what, wanted, found }: Probe) {
  return found === null
    ? say('probe.unanswered', { node, what })
    : say('probe.wrong', { node, what, found, wanted: wanted.join(' / ') });
}
