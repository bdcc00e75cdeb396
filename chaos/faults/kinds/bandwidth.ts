/** Limits the traffic into and out of nodes to a number of kilobytes per second. */
import { z } from 'zod';
import type { Check } from '../../core/fault.ts';
import type { NetworkRules, RuledNode } from '../../backends/docker/network-rules.ts';
import { bucketBytes } from '../../backends/docker/nft.ts';
import { HTTP_PORT } from '../../backends/ports.ts';
import type { FaultKind } from '../kind.ts';
import { byRules, pairsWith, portsOf } from '../injectors/rules.ts';
import type { Ruling } from '../injectors/ruling.ts';
import { nodes } from '../schema.ts';

const schema = z.strictObject({
  kind: z.literal('bandwidth'),
  nodes,
  kBps: z.int().min(1).max(1_000_000).describe('kilobytes per second'),
});
type Bandwidth = z.infer<typeof schema>;

/** How long a transfer is measured after the first burst. */
const TRANSFER_SECONDS = 2;
/** Kernel and clock round differently; and a transfer shares the link with the node's own traffic. */
const RATE_SLACK = 1.1;

export const bandwidth: FaultKind<typeof schema> = {
  schema,
  effect: 'blurred',
  proof: 'A test download exceeds the rate by at most 10 %. Packets were dropped.',
  trials: ([first = '']) => [
    { name: 'bandwidth: 50 kB/s', spec: { kind: 'bandwidth', nodes: [first], kBps: 50 } },
  ],
  backends: {
    containers: byRules({
      by: 'nftables drops the packets that exceed the rate, in both directions.',
      tries: [{ kind: 'rate', pairs: [{ peer: '192.0.2.1', port: 9000 }], kBps: 50 }],
      rules: rulingOf,
    }),
    processes: 'this fault needs containers',
    simulated: null,
  },
};

function rulingOf({ kind, nodes: struck, kBps }: Bandwidth): Ruling {
  return {
    kind,
    means: `drop packets above ${kBps} kB/s into and out of ${struck.join(', ')}`,
    blockOf: (node, running) => {
      const pairs = struck.includes(node.name)
        ? pairsWith(node, running, (other) => portsOf({}, node, other))
        : [];
      return pairs.length === 0 ? null : { kind: 'rate', pairs, kBps };
    },
    reachOf: (from, to) =>
      struck.includes(from.name) || struck.includes(to.name) ? ['open', 'silent'] : null,
    counted: (_, standings) =>
      standings.map(({ node, stopped: { packets } }) => ({
        of: [node.name],
        claim: `${node.name}: ${packets} packets over the limit`,
        holds: packets > 0,
      })),
    measured: (rules, standings) => Promise.all(standings.map(({ node }) => transferFrom(node, rules, kBps))),
  };
}

/** Another node downloads a document from the affected one, as fast as it can. */
async function transferFrom(node: RuledNode, { running }: NetworkRules, kBps: number): Promise<Check> {
  const reader = running.find(({ name }) => name !== node.name);
  const wanted = bucketBytes(kBps) + TRANSFER_SECONDS * kBps * 1024;
  const { bytes, ms } = (await reader?.sidecar.download(node.address, HTTP_PORT, wanted)) ?? {
    bytes: 0,
    ms: 1,
  };
  const rate = (bytes - bucketBytes(kBps)) / 1024 / (ms / 1000);
  const transfer = `${reader?.name ?? ''} ← ${node.name}: ${bytes} bytes in ${ms} ms`;
  return {
    claim: `${transfer}, ${tenths(rate)} kB/s after a burst (max. ${kBps})`,
    holds: rate > 0 && rate <= kBps * RATE_SLACK,
  };
}

function tenths(rate: number): number {
  return Math.round(rate * 10) / 10;
}
