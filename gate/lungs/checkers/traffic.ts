/** What the captured traffic between members shows (../traffic.ts): which lung carries, and that nobody can read it. */
import { createFinding, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, Finding } from 'aethel-chaos/plugin';

import type { TrafficCapture } from '../../observations.ts';
import { LATTICE_EVENTS } from '../../observations.ts';

type Capture = TrafficCapture & { readonly node: string; readonly at: number };

/** P3: a large value leaves a node over the lung that its `sync_mode` names. */
export const modeTraffic: Checker = {
  name: 'mode-traffic',
  category: 'timing',
  claim: 'writes leave a node on the port that its sync_mode names',
  promises: ['P3'],
  begin: ofTraffic((captures) =>
    createFinding(
      captures
        .filter((one) => one.captured !== null && !isOnNamedLung(one))
        .map(({ node, at, mode, valueBytes, captured }) => ({
          what:
            `${node} reported ${mode}, but sent ${captured?.p2p ?? 0} bytes over P2P and ` +
            `${captured?.http ?? 0} over HTTP for ${valueBytes}`,
          at,
          node,
        })),
      summaryOf(captures),
    ),
  ),
};

/** P10: that traffic shows no key, value, root or node id, and uses no keystream twice. */
export const privateTraffic: Checker = {
  name: 'private-traffic',
  claim: 'traffic between members shows no key, value, root or node id',
  promises: ['P10'],
  needsRealNodes: true,
  begin: ofTraffic((captures) =>
    createFinding(
      captures.flatMap(({ node, at, captured }) =>
        [
          ...(captured?.readable ?? []).map(
            (found) => `${node} sent ${found.text} in clear text over ${found.lung}`,
          ),
          ...(captured?.repeatsKeystream === true
            ? [`${node} encrypted two HTTP messages with the same keystream`]
            : []),
        ].map((what) => ({ what, at, node })),
      ),
      summaryOf(captures),
    ),
  ),
};

export function isOnNamedLung({ mode, valueBytes, captured }: TrafficCapture): boolean {
  return captured !== null && captured[mode === 'P2P' ? 'p2p' : 'http'] >= valueBytes;
}

/** A pass needs a capture in every mode in which one was tried. */
function ofTraffic(judge: (captures: readonly Capture[]) => Finding): Checker['begin'] {
  return () => {
    const captures: Capture[] = [];
    return {
      add: (op) =>
        void (LATTICE_EVENTS.traffic.is(op) && captures.push({ ...op.value, node: op.node, at: op.time })),
      evaluate: () => {
        const modes = new Set(['P2P', ...captures.map(({ mode }) => mode)]);
        const isCaptured = (mode: string): boolean =>
          captures.some((one) => one.mode === mode && one.captured !== null);
        return requireCoverage(
          judge(captures),
          ...[...modes].map((mode) => [isCaptured(mode), `no complete capture in mode ${mode}`] as const),
        );
      },
    };
  };
}

function summaryOf(captures: readonly Capture[]): string {
  const { p2p, http } = countsOf(captures);
  return `${p2p} captures in mode P2P, ${http} in mode HTTP`;
}

function countsOf(captures: readonly Capture[]): { readonly p2p: number; readonly http: number } {
  const count = (mode: string): number =>
    captures.filter((one) => one.mode === mode && one.captured !== null).length;
  return { p2p: count('P2P'), http: count('HTTP') };
}
