/** Proves a delay between nodes by the time to the first byte of a new connection. */
import type { EvidenceCheck, DelaySpec } from 'aethel-chaos/plugin';
import type { ContainerNode } from 'aethel-chaos/docker';
import { lungsOf } from '../lungs.ts';
import { HTTP_PORT, P2P_PORT } from '../ports.ts';

/** Timers and clocks differ by a millisecond or two. */
const SLACK_MS = 3;

/** Measures from inside the affected node, because the lab's own connections bypass the proxy. */
export async function firstBytes(
  spec: DelaySpec,
  running: readonly ContainerNode[],
): Promise<readonly EvidenceCheck[]> {
  const { ms, jitterMs, nodes: slow } = spec;
  const port = lungsOf(spec) === 'p2p' ? P2P_PORT : HTTP_PORT;
  const measured = running
    .filter((node) => slow.includes(node.name) && node.state === 'running')
    .flatMap((node) => {
      const to = running.find(({ name, state }) => name !== node.name && state === 'running');
      return to === undefined ? [] : [{ node, to }];
    })
    .map(async ({ node, to }) => {
      const ends = slow.includes(to.name) ? 2 : 1;
      // A libp2p listener sends first (one way); an HTTP server waits for the request (two ways).
      const least = (port === HTTP_PORT ? 2 : 1) * ends * Math.max(0, ms - jitterMs);
      const quickest = Number((await node.exec(['bash', '-c', firstByteAfter(to.address, port)])).output);
      return {
        claim: `${node.name} → ${to.name}:${port}: first byte after ${quickest} ms (${least} at least)`,
        holds: Number.isFinite(quickest) && quickest >= least - SLACK_MS,
      };
    });
  return Promise.all(measured);
}

/** A script that prints the best time to first byte of three attempts, in milliseconds. */
function firstByteAfter(host: string, port: number): string {
  return `best=999999; for i in 1 2 3; do
s=$(date +%s%3N); exec 3<>/dev/tcp/${host}/${port} || exit 1; printf 'GET /health HTTP/1.0\\r\\n\\r\\n' >&3
timeout 20 head -c 1 <&3 >/dev/null; t=$(($(date +%s%3N) - s)); exec 3>&-
[ $t -lt $best ] && best=$t; done; echo $best`;
}
