/** Delays links: everything arrives later, in order, by a fixed time plus or minus a jitter. */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { Check } from '../../kernel/fault.ts';
import type { NetworkRules, RuledNode, Standing } from '../../backends/containers/network-rules.ts';
import type { DelayedPair } from '../../backends/containers/nft.ts';
import { HTTP_PORT, P2P_PORT } from '../../backends/ports.ts';
import { probe } from '../../backends/processes/links.ts';
import type { Link } from '../../backends/processes/links.ts';
import type { FaultKind } from '../kind.ts';
import { byLinks, delayedChunks } from '../means/links.ts';
import type { Strain } from '../means/links.ts';
import { byRules, PORTS } from '../means/rules.ts';
import type { Ruling } from '../means/ruling.ts';
import { byTurn, hostsOf } from '../means/simulated.ts';
import { coversPort, lungsOf, nodes, ports } from '../schema.ts';

const schema = z.strictObject({
  kind: z.literal('latency'),
  nodes,
  ms: z.int().min(1).max(10_000).default(100).describe('added to traffic into and out of these nodes'),
  jitterMs: z.int().min(0).max(10_000).default(0).describe('maximum deviation from ms; data stays in order'),
  ports,
});
type Latency = z.infer<typeof schema>;

/** The fastest of this many attempts shows the delay of the link. The machine causes the rest. */
const SAMPLES = 3;
/** Timers and clocks differ by a millisecond or two. */
const SLACK_MS = 3;

export const latency: FaultKind<typeof schema> = {
  schema,
  effect: 'blurred',
  proof: 'The first byte of a new connection comes late, and data was delayed.',
  trials: ([first = '']) => [
    {
      name: 'latency: 100 ± 20 ms',
      spec: { kind: 'latency', nodes: [first], ms: 100, jitterMs: 20 },
    },
  ],
  backends: {
    containers: byRules({
      by: 'New connections go through a proxy that delays them. Existing ones are reset.',
      rules: rulingOf,
    }),
    processes: byLinks({ by: 'The proxies delay all data.', strain: strainOf }),
    simulated: byTurn({
      whyNot: ({ jitterMs }) => (jitterMs === 0 ? null : say('unsupported.jitter')),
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

function rulingOf(spec: Latency): Ruling {
  const where = `${spec.nodes.join(', ')} (tcp ${PORTS[lungsOf(spec)].join(' and ')})`;
  const delay = `${spec.ms} ± ${spec.jitterMs} ms`;
  return {
    kind: spec.kind,
    means: `proxies delay new connections into and out of ${where} by ${delay} each way; existing ones are reset`,
    blockOf: (node, running) => {
      const pairs = delayedPairs(spec, node, running);
      return pairs.length === 0 ? null : { kind: 'delay', pairs };
    },
    reachOf: () => null,
    counted: (_, standings) =>
      standings.map(({ node, delayed }) => ({
        of: [node.name],
        claim: say('evidence.delayed-on', { node: node.name, count: delayed }),
        holds: delayed > 0,
      })),
    measured: (rules, standings) => firstBytes(spec, rules, standings),
  };
}

function delayedPairs(
  { nodes: struck, ms, jitterMs, ...spec }: Latency,
  { name }: RuledNode,
  running: readonly RuledNode[],
): readonly DelayedPair[] {
  return running
    .filter((other) => other.name !== name && (struck.includes(name) || struck.includes(other.name)))
    .flatMap(({ name: other, address }) => {
      // If both ends are slow, the one proxy applies twice the delay.
      const ends = struck.includes(name) && struck.includes(other) ? 2 : 1;
      return PORTS[lungsOf(spec)].map((port) => ({
        peer: address,
        port,
        listen: proxyPort(address, port),
        ms: ms * ends,
        jitterMs: jitterMs * ends,
      }));
    });
}

/** A port below the ephemeral range, different for every address in the lab's network. */
function proxyPort(address: string, port: number): number {
  const [high = 0, low = 0] = address.split('.').slice(2).map(Number);
  return 12_000 + 2 * ((high * 256 + low) % 8_000) + (port === HTTP_PORT ? 1 : 0);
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
      const quickest = Number(await node.inside(firstByteAfter(to.address, port)));
      return {
        claim: say('evidence.first-byte', {
          from: node.name,
          to: `${to.name}:${port}`,
          ms: quickest,
          least,
        }),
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

function strainOf(spec: Latency): Strain {
  return {
    kind: spec.kind,
    means: `${spec.ms} ± ${spec.jitterMs} ms on each way of ${spec.nodes.join(', ')} (${lungsOf(spec)})`,
    demand: (link) => {
      if (!coversPort(spec, link.lung)) return null;
      const delays = [link.from, link.to].filter((name) => spec.nodes.includes(name)).map(() => spec);
      return delays.length === 0 ? null : { delays };
    },
    bitten: delayedChunks,
    measured: (struck) => Promise.all(struck.map(delayCheck)),
  };
}

/** The first byte takes one trip over libp2p, whose listener sends first, and a round trip over HTTP. */
async function delayCheck(link: Link): Promise<Check> {
  const delays = link.proxy.conditions.flatMap((condition) => condition.delays ?? []);
  const ways = link.lung === 'http' ? 2 : 1;
  const least = delays.reduce((sum, { ms, jitterMs }) => sum + ways * Math.max(0, ms - jitterMs), 0);
  const times: number[] = [];
  for (let sample = 0; sample < SAMPLES; sample += 1) times.push((await probe(link)).ms);
  const quickest = Math.min(...times);
  return {
    claim: say('evidence.first-byte', {
      from: link.from,
      to: `${link.to}, ${link.lung}`,
      ms: Math.round(quickest),
      least,
    }),
    holds: quickest >= least - SLACK_MS,
  };
}
