/**
 * Damages a file of each node: the node is killed, and the file is truncated or gets one flipped bit. At the heal, the
 * node may repair itself or refuse to start. If it refuses, it gets the undamaged file back, and the evidence says so.
 */
import { z } from 'zod';
import { NodeStartError } from '../core/cluster.ts';
import type { Check, Fault } from '../core/fault.ts';
import { seeded } from '../core/util/seeded.ts';
import type { FaultKind, MakeBase } from './kind.ts';
import type { StatefulNode } from './parts/disks.ts';
import { onTopOf, withChecks } from './parts/on-top.ts';
import { onEach } from './parts/together.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({
  kind: z.literal('corrupt'),
  nodes,
  file: z
    .string()
    .regex(/^[\w.*/-]{1,200}$/)
    .optional()
    .describe('a path or pattern in the state directory; the largest such file is damaged. Default: any'),
  how: z.enum(['torn', 'flipped']).describe('torn: the file is truncated. flipped: one bit is flipped'),
  seed: z.int().min(0).max(0xffff_ffff).describe('which bytes'),
});
type Corrupt = z.infer<typeof schema>;

/** LMDB's two meta pages. Damage there would make a whole store unreadable, which is a different fault. */
const HEAD_BYTES = 8_192;
const STORE = 'store/data.mdb';

const DAMAGE = `my ($file, $how, $share, $bit) = @ARGV; my $bytes = -s $file or die "the file is empty\\n";
my $head = $bytes > ${HEAD_BYTES} ? ${HEAD_BYTES} : 0; my $at = $head + int($share * ($bytes - $head));
open(F, "+<:raw", $file) or die $!; seek(F, $at, 0); read(F, my $byte, 1); seek(F, $at, 0);
$how eq "torn" ? truncate(F, $at) : print F chr(ord($byte) ^ 1 << $bit); close(F) or die $!; print "$at $bytes"`;

export const corrupt: FaultKind<typeof schema> = {
  schema,
  effect: 'stopped',
  destroysState: true,
  proof: 'The checksum of the file has changed.',
  trials: ([first = '']) =>
    schema.shape.how.options.map((how) => ({
      name: `corrupt: ${how}`,
      spec: { kind: 'corrupt', nodes: [first], file: STORE, how, seed: 1 },
    })),
  backends: {
    containers: {
      by: 'As `kill`, and a file is truncated, or one bit of it is flipped.',
      anyProject: true,
      make,
    },
    processes: { by: 'The same.', make },
    simulated: null,
  },
};

function make(spec: Corrupt, site: { readonly nodes: readonly StatefulNode[] }, makeBase: MakeBase): Fault {
  return onEach(spec.nodes, site.nodes, (node) =>
    damaged(spec, node, makeBase({ kind: 'kill', nodes: [node.name] })),
  );
}

function damaged(spec: Corrupt, node: StatefulNode, kill: Fault): Fault {
  const find = `file=$(find . -type f -path './${spec.file ?? '*'}' ! -name '.lab-*' -exec ls -S {} + | head -n 1)`;
  const refusals: Check[] = [];
  const lift = (): Promise<number> =>
    kill.lift().catch(async (error: unknown) => {
      if (!(error instanceof NodeStartError)) throw error;
      refusals.push({
        claim: `${node.name} refused to start, and got its undamaged file back: ${error.message}`,
        holds: true,
      });
      await node.onState('cp .lab-undamaged "$(cat .lab-damaged)"');
      return kill.lift();
    });
  const change = async (): Promise<readonly Check[]> => {
    const random = seeded(spec.seed);
    const output = await node.onState(`${find}
[ -n "$file" ] || { echo 'there is no such file' >&2; exit 1; }
cp "$file" .lab-undamaged; echo "$file" >.lab-damaged
place=$(perl -e '${DAMAGE}' "$file" ${spec.how} ${random().toFixed(9)} ${Math.floor(random() * 8)})
echo $place $(cksum <.lab-undamaged) $(cksum <"$file") "$file"`);
    const [at = '', bytes = '', before = '', , after = '', , ...file] = output.split(' ');
    const place = `byte ${at} of ${bytes}`;
    const damage =
      spec.how === 'torn'
        ? `${file.join(' ')} was cut at ${place}`
        : `one bit of ${place} in ${file.join(' ')} was flipped`;
    return [{ claim: `${node.name}: ${damage} (${before} → ${after})`, holds: before !== after }];
  };
  return {
    ...onTopOf(kill, { name: 'corrupt', means: `a file is ${spec.how}`, change }),
    lift,
    heal: async (options) => {
      await lift();
      return withChecks(await kill.heal(options), refusals);
    },
  };
}
