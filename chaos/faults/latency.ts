/** Delays links: everything arrives later, in order, by a fixed time plus or minus a jitter. */
import { isIPv6 } from 'node:net';
import { z } from 'zod';
import type { Check } from '../core/fault.ts';
import { addressesOf } from '../backends/docker/network-rules.ts';
import type { NetworkRules, RuledNode, Standing } from '../backends/docker/network-rules.ts';
import type { DelayedPair, Pair } from '../backends/docker/nft.ts';
import { HTTP_PORT, P2P_PORT } from '../lattice/cluster/ports.ts';
import { numberOf } from '../core/util/port.ts';
import type { Equipment } from '../lattice/cluster/cluster.ts';
import type { FaultKind } from './kind.ts';
import { byRules, isBusy, pairsWith, portsInWords, portsOf } from '../backends/docker/network/rule-fault.ts';
import type { Ruling } from '../backends/docker/network/rule-plan.ts';
import { byTurn, hostsOf } from '../lattice/cluster/simulated/network.ts';
import { coversPort, lungsOf, nodes, ports } from './schema.ts';

const schema = z.strictObject({
  kind: z.literal('latency'),
  nodes,
  ms: z.int().min(1).max(10_000).default(100).describe('added to traffic into and out of these nodes'),
  jitterMs: z.int().min(0).max(10_000).default(0).describe('maximum deviation from ms; data stays in order'),
  ports,
});
type Latency = z.infer<typeof schema>;

/** Timers and clocks differ by a millisecond or two. */
const SLACK_MS = 3;
/** Where the proxies listen in a container: below the ephemeral ports, and above those of most services. */
const PROXY_PORT_MIN = 31_000;

export const latency: FaultKind<typeof schema> = {
  schema,
  effect: 'blurred',
  proof: 'Data of the nodes was delayed. In the lattice, the first byte of a new connection also comes late.',
  trials: ([first = '']) => [
    {
      name: 'latency: 100 ± 20 ms',
      spec: { kind: 'latency', nodes: [first], ms: 100, jitterMs: 20 },
    },
  ],
  backends: {
    containers: byRules({
      by: 'New connections go through a proxy that delays them. Existing ones are reset.',
      anyProject: true,
      rules: rulingOf,
    }),
    processes: 'this fault needs containers',
    simulated: byTurn({
      whyNot: ({ jitterMs }) =>
        jitterMs === 0 ? null : 'simulated links have their own jitter; use jitterMs 0',
      turn: (spec, site) => ({
        begin: () =>
          site.faults.delay(
            {
              from: hostsOf(site, spec.nodes).map(({ number }) => number),
              to: [...site.hosts.values()].map(({ number }) => number),
              lungs: (['p2p', 'http'] as const).filter((lung) => coversPort(spec, lung)),
              oneWay: false,
            },
            spec.ms,
          ),
      }),
    }),
  },
};

function rulingOf(spec: Latency, { isForeign }: Equipment): Ruling {
  const where = `${spec.nodes.join(', ')} (${portsInWords(spec)})`;
  const delay = `${spec.ms} ± ${spec.jitterMs} ms`;
  const slowEnds = (...ends: readonly RuledNode[]): number =>
    ends.filter(({ name }) => spec.nodes.includes(name)).length;
  // A destination keeps its proxy's port when the rules are loaded again.
  const listens = new Map<string, number>();
  const delayed = ({ peer, port }: Pair, ends: number): DelayedPair => {
    const listen = listens.get(`${peer}:${port}`) ?? PROXY_PORT_MIN + listens.size;
    listens.set(`${peer}:${port}`, listen);
    // If both ends are slow, the one proxy applies twice the delay.
    return { peer, port: numberOf(port), listen, ms: spec.ms * ends, jitterMs: spec.jitterMs * ends };
  };
  const ruling: Ruling = {
    kind: spec.kind,
    means: `proxies delay new connections into and out of ${where} by ${delay} each way; existing ones are reset`,
    whyNot: (running) =>
      running.some((node) => addressesOf(node, node).some((one) => isIPv6(one)))
        ? 'a delay needs networks without IPv6'
        : null,
    blockOf: (node, running) => {
      const pairs = running
        .filter((other) => slowEnds(node, other) > 0)
        .flatMap((other) =>
          pairsWith(node, [other], () => portsOf(spec, other)).map((pair) =>
            delayed(pair, slowEnds(node, other)),
          ),
        );
      return pairs.length === 0 ? null : { kind: 'delay', pairs };
    },
    reachOf: () => null,
    traffic: {
      isBetween: (a, b) => slowEnds(a, b) > 0 && isBusy(spec, a, b),
      // A node that exits when its connections are reset never gets as far as the proxy.
      hitsAt: (one) => one.delayed + (one.hasEnded ? one.stopped.packets : 0),
    },
  };
  // In another project, not every node dials, and the lab knows no request to measure with.
  if (isForeign) return ruling;
  return {
    ...ruling,
    counted: (_, standings) =>
      standings.map(({ node, delayed: count }) => ({
        of: [node.name],
        claim: `${node.name}: ${count} chunks delayed`,
        holds: count > 0,
      })),
    measured: (rules, standings) => firstBytes(spec, rules, standings),
  };
}

/** Measures from inside the affected node, because only its own connections go through the proxy. */
async function firstBytes(
  { ms, jitterMs, nodes: struck, ...spec }: Latency,
  { running }: NetworkRules,
  standings: readonly Standing[],
): Promise<readonly Check[]> {
  const port = lungsOf(spec) === 'p2p' ? P2P_PORT : HTTP_PORT;
  const measured = standings
    .filter(({ node }) => struck.includes(node.name) && node.state === 'running')
    .flatMap(({ node }) => {
      const to = running.find(({ name, state }) => name !== node.name && state === 'running');
      return to === undefined ? [] : [{ node, to }];
    })
    .map(async ({ node, to }) => {
      const ends = struck.includes(to.name) ? 2 : 1;
      // A libp2p listener sends first (one way); an HTTP server waits for the request (two ways).
      const least = (port === HTTP_PORT ? 2 : 1) * ends * Math.max(0, ms - jitterMs);
      const quickest = Number((await node.execute(['bash', '-c', firstByteAfter(to.address, port)])).output);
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
