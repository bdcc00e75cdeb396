/**
 * Damages a file of each node: the node is killed, and the file is truncated, gets one flipped bit, or loses its first
 * page. At the heal, the node may repair itself or refuse to start. If it refuses, it gets the undamaged file back, and
 * the evidence says so.
 */
import { z } from 'zod';
import { NodeStartError } from '../core/cluster.ts';
import type { ClusterNode } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodes } from '../core/fault-spec.ts';
import type { EvidenceCheck, Fault } from '../core/fault.ts';
import { seeded } from '../core/util/seeded.ts';
import { kill } from './kill.ts';
import { offered } from './parts/offered.ts';
import { extendFault, withChecks } from './parts/on-top.ts';
import { createFaultPerNode } from './parts/together.ts';

const fields = {
  nodes,
  file: z
    .string()
    .regex(/^[\w.*/-]{1,200}$/)
    .optional()
    .describe('a path or pattern in the state directory; the largest such file is damaged. Default: any'),
  how: z
    .enum(['torn', 'flipped', 'zeroed'])
    .describe(
      'torn: the file is truncated. flipped: one bit is flipped. zeroed: zeros overwrite its first 4 KiB',
    ),
  seed: z.int().min(0).max(0xffff_ffff).describe('which bytes'),
};
type Corrupt = InferSpec<typeof fields>;

/** A store's header, such as LMDB's two meta pages. Damage there makes all of it unreadable, as `zeroed` does. */
const HEAD_BYTES = 8_192;
const PAGE_BYTES = 4_096;

const DAMAGE = `my ($file, $how, $share, $bit) = @ARGV; my $bytes = -s $file or die "the file is empty\\n";
my $head = $bytes > ${HEAD_BYTES} ? ${HEAD_BYTES} : 0; my $at = $head + int($share * ($bytes - $head));
open(F, "+<:raw", $file) or die $!; seek(F, $at, 0); read(F, my $byte, 1); seek(F, $at, 0);
if ($how eq "torn") { truncate(F, $at) }
elsif ($how eq "flipped") { print F chr(ord($byte) ^ 1 << $bit) }
else { seek(F, $at = 0, 0); print F chr(0) x ($bytes < ${PAGE_BYTES} ? $bytes : ${PAGE_BYTES}) }
close(F) or die $!; print "$at $bytes"`;

export const corrupt: FaultKind<Corrupt> = {
  name: 'corrupt',
  label: 'damaged store',
  fields,
  needs: 'runInStateDirectory',
  effect: 'stopped',
  destroysState: true,
  docs: {
    does: 'As `kill`, and a file is truncated, one bit of it is flipped, or its first page is zeroed.',
    proof: 'The checksum of the file has changed.',
  },
  createExamples: ({ nodes: [first] }) =>
    Object.fromEntries(fields.how.options.map((how) => [how, { nodes: [first], how, seed: 1 }])),
  create: (spec, cluster) =>
    createFaultPerNode(spec.nodes, cluster.nodes, (node) =>
      damaged(spec, node, kill.create({ kind: 'kill', nodes: [node.name] }, cluster)),
    ),
};

function damaged(spec: Corrupt, node: ClusterNode, killed: Fault): Fault {
  const runInStateDirectory = (script: string): Promise<string> =>
    offered(node.runInStateDirectory?.(script));
  const find = `file=$(find . -type f -path './${spec.file ?? '*'}' ! -name '.lab-*' -exec ls -S {} + | head -n 1)`;
  const refusals: EvidenceCheck[] = [];
  const lift = (): Promise<number> =>
    killed.lift().catch(async (error: unknown) => {
      if (!(error instanceof NodeStartError)) throw error;
      refusals.push({
        claim: `${node.name} refused to start, and got its undamaged file back: ${error.message}`,
        holds: true,
      });
      await runInStateDirectory('cp .lab-undamaged "$(cat .lab-damaged)"');
      return killed.lift();
    });
  const change = async (): Promise<readonly EvidenceCheck[]> => {
    const random = seeded(spec.seed);
    const output = await runInStateDirectory(`${find}
[ -n "$file" ] || { echo 'there is no such file' >&2; exit 1; }
cp "$file" .lab-undamaged; echo "$file" >.lab-damaged
place=$(perl -e '${DAMAGE}' "$file" ${spec.how} ${random().toFixed(9)} ${Math.floor(random() * 8)})
echo $place $(cksum <.lab-undamaged) $(cksum <"$file") "$file"`);
    const [at = '', bytes = '', before = '', , after = '', , ...file] = output.split(' ');
    const place = `byte ${at} of ${bytes}`;
    const name = file.join(' ');
    const damage = {
      torn: `${name} was cut at ${place}`,
      flipped: `one bit of ${place} in ${name} was flipped`,
      zeroed: `the first page of ${name} was zeroed`,
    }[spec.how];
    return [{ claim: `${node.name}: ${damage} (${before} → ${after})`, holds: before !== after }];
  };
  return {
    ...extendFault(killed, { name: 'corrupt', means: `a file is ${spec.how}`, change }),
    lift,
    heal: async (options) => {
      await lift();
      return withChecks(await killed.heal(options), refusals);
    },
  };
}
