/** What the captured traffic between members shows (../traffic.ts): which lung carries, and that nobody can read it. */
import { judged, sometimes } from '../../core/checker.ts';
import type { Checker, Finding } from '../../core/checker.ts';
import type { LineOf } from '../../core/history/line.ts';

type Traffic = LineOf<'traffic'>;

/** P3: a large value leaves a node over the lung that its `sync_mode` names. */
export const modeTraffic: Checker = {
  name: 'mode-traffic',
  claim: 'writes leave a node on the port that its sync_mode names',
  promises: ['P3'],
  begin: ofTraffic((lines) =>
    judged(
      lines
        .filter((line) => line.captured !== null && !isOnNamedLung(line))
        .map(({ node, at, mode, valueBytes, captured }) => ({
          what:
            `${node} reported ${mode}, but sent ${captured?.p2p ?? 0} bytes over P2P and ` +
            `${captured?.http ?? 0} over HTTP for ${valueBytes}`,
          at,
          node,
        })),
      summaryOf(lines),
    ),
  ),
};

/** P10: that traffic shows no key, value, root or node id, and uses no keystream twice. */
export const privateTraffic: Checker = {
  name: 'private-traffic',
  claim: 'traffic between members shows no key, value, root or node id',
  promises: ['P10'],
  needsRealNodes: true,
  begin: ofTraffic((lines) =>
    judged(
      lines.flatMap(({ node, at, captured }) =>
        [
          ...(captured?.readable ?? []).map(
            (found) => `${node} sent ${found.text} in clear text over ${found.lung}`,
          ),
          ...(captured?.repeatsKeystream === true
            ? [`${node} encrypted two HTTP messages with the same keystream`]
            : []),
        ].map((what) => ({ what, at, node })),
      ),
      summaryOf(lines),
    ),
  ),
};

export function isOnNamedLung({ mode, valueBytes, captured }: Omit<Traffic, 'at'>): boolean {
  return captured !== null && captured[mode === 'P2P' ? 'p2p' : 'http'] >= valueBytes;
}

/** A pass needs a capture in every mode in which one was tried. */
function ofTraffic(judge: (lines: readonly Traffic[]) => Finding): Checker['begin'] {
  return () => {
    const lines: Traffic[] = [];
    return {
      take: (line) => void (line.type === 'traffic' && lines.push(line)),
      verdict: () => {
        const modes = new Set(['P2P', ...lines.map(({ mode }) => mode)]);
        const isCaptured = (mode: string): boolean =>
          lines.some((one) => one.mode === mode && one.captured !== null);
        return sometimes(
          judge(lines),
          ...[...modes].map((mode) => [isCaptured(mode), `no complete capture in mode ${mode}`] as const),
        );
      },
    };
  };
}

function summaryOf(lines: readonly Traffic[]): string {
  const { p2p, http } = countsOf(lines);
  return `${p2p} captures in mode P2P, ${http} in mode HTTP`;
}

function countsOf(lines: readonly Traffic[]): { readonly p2p: number; readonly http: number } {
  const count = (mode: string): number =>
    lines.filter((one) => one.mode === mode && one.captured !== null).length;
  return { p2p: count('P2P'), http: count('HTTP') };
}
