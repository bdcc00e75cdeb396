/**
 * Defines the fault `corrupt`, which kills each selected node and then damages one of its files. The file is truncated,
 * has one bit flipped, or has its first page overwritten with zeros.
 *
 * When the fault is healed, the node may either repair the damage or refuse to start. If the node refuses, the lab
 * (this fault injection tool) restores the undamaged file, and notes the refusal in the run's report.
 */
import { z } from 'zod';
import { NodeStartError } from '../core/cluster.ts';
import type { ClusterNode } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodesSchema } from '../core/fault-spec.ts';
import type { EvidenceCheck, Fault } from '../core/fault.ts';
import { hideValuesInPath } from '../core/util/plain-words.ts';
import { createSeededRandom } from '../core/util/random.ts';
import { kill } from './kill.ts';
import { requireCapability } from './parts/required-capability.ts';
import { extendFault, addEvidenceChecks } from './parts/fault-extension.ts';
import { createFaultPerNode } from './parts/composite-fault.ts';

/** The schemas of the fault's options. */
const fields = {
  nodes: nodesSchema,
  file: z
    .string()
    .regex(/^[\w.*/-]{1,200}$/)
    .optional()
    .describe(
      'The largest file in the state directory that matches this path or ' +
        'pattern is damaged. By default, every file matches.',
    ),
  how: z
    .enum(['torn', 'flipped', 'zeroed'])
    .describe(
      '`torn` truncates the file, `flipped` flips one bit, and `zeroed` overwrites the first 4 KiB with zeros.',
    ),
  seed: z
    .int()
    .min(0)
    .max(0xffff_ffff)
    .describe('This seed determines the position of the damage in the file.'),
};
type CorruptSpec = InferSpec<typeof fields>;

/**
 * The size of a store's header, such as LMDB's two meta pages. The modes `torn` and `flipped` spare the header, because
 * damage there makes the whole store unreadable, which the mode `zeroed` already tests.
 */
const HEADER_BYTES = 8_192;
const PAGE_BYTES = 4_096;
const BITS_PER_BYTE = 8;

/**
 * A Perl program that damages a file. It takes four arguments:
 *
 * - `$file` is the path of the file.
 * - `$how` is the mode: `torn`, `flipped` or `zeroed`.
 * - `$share` is the position of the damage, as a fraction (0 to 1) of the bytes after the header.
 * - `$bit` is the index of the bit that the mode `flipped` changes.
 *
 * The program prints the offset of the damage (`$at`) and the original size of the file.
 */
const DAMAGE_SCRIPT = `my ($file, $how, $share, $bit) = @ARGV; my $bytes = -s $file or die "the file is empty\\n";
my $head = $bytes > ${HEADER_BYTES} ? ${HEADER_BYTES} : 0; my $at = $head + int($share * ($bytes - $head));
open(F, "+<:raw", $file) or die $!; seek(F, $at, 0); read(F, my $byte, 1); seek(F, $at, 0);
if ($how eq "torn") { truncate(F, $at) }
elsif ($how eq "flipped") { print F chr(ord($byte) ^ 1 << $bit) }
else { seek(F, $at = 0, 0); print F chr(0) x ($bytes < ${PAGE_BYTES} ? $bytes : ${PAGE_BYTES}) }
close(F) or die $!; print "$at $bytes"`;

export const corrupt: FaultKind<CorruptSpec> = {
  name: 'corrupt',
  label: 'damaged store',
  fields,
  // The cluster must be able to run scripts in the state directory of a stopped node.
  needs: 'runInStateDirectory',
  effect: 'stopped',
  destroysState: true,
  docs: {
    does:
      'Kills the node, and then truncates one of its files, flips ' +
      'one bit of the file, or zeroes its first page.',
    proof: 'The checksum of the file has changed.',
  },
  createExamples: (layout) => {
    const damageModes = fields.how.options;
    return Object.fromEntries(damageModes.map((how) => [how, { nodes: [layout.nodes[0]], how, seed: 1 }]));
  },
  create: (spec, cluster) =>
    createFaultPerNode(spec.nodes, cluster.nodes, (node) => {
      const killFault = kill.create({ kind: 'kill', nodes: [node.name] }, cluster);
      return createCorruptionFault(spec, node, killFault);
    }),
};

/** Creates the fault for a single node. `killFault` kills the node before the damage, and restarts it afterwards. */
function createCorruptionFault(spec: CorruptSpec, node: ClusterNode, killFault: Fault): Fault {
  // Refusing to start on a damaged file is correct behaviour, so a refusal is recorded as a check that passes.
  const refusalChecks: EvidenceCheck[] = [];

  const restoreFileAndRestart = async (startError: unknown): Promise<number> => {
    if (!(startError instanceof NodeStartError)) throw startError;

    refusalChecks.push({
      claim: `${node.name} refused to start with the damaged file, so the lab restored the file`,
      holds: true,
    });
    // `damageFile` below has saved the original content in .lab-undamaged, and the file's path in .lab-damaged.
    await runScript(node, 'cp .lab-undamaged "$(cat .lab-damaged)"');
    // Lifting a fault undoes it. For the kill, this restarts the node, and returns the time of the restart.
    return killFault.lift();
  };
  const lift = (): Promise<number> => killFault.lift().catch(restoreFileAndRestart);

  const killAndDamageFault = extendFault(killFault, {
    name: 'corrupt',
    // `means` describes for the report how the fault is injected.
    means: `a file is ${spec.how}`,
    applyChange: () => damageFile(spec, node),
  });
  return {
    ...killAndDamageFault,
    lift,
    // `heal` lifts the fault, and also collects evidence that the fault is gone.
    heal: async (options) => {
      await lift();
      const evidence = await killFault.heal(options);
      return addEvidenceChecks(evidence, refusalChecks);
    },
  };
}

/**
 * Damages the largest file of the stopped node that matches `spec.file`. The original content is first copied to
 * `.lab-undamaged`, and the file's path is written to `.lab-damaged`, so that the file can be restored later.
 *
 * @returns A check that passes if the checksum of the file has changed.
 */
async function damageFile(spec: CorruptSpec, node: ClusterNode): Promise<readonly EvidenceCheck[]> {
  const random = createSeededRandom(spec.seed);
  const relativePosition = random().toFixed(9);
  const bitIndex = Math.floor(random() * BITS_PER_BYTE);

  // The first command selects the largest file that matches the pattern, apart from the lab's own files.
  const pattern = spec.file ?? '*';
  const findCommand = `file=$(find . -type f -path './${pattern}' ! -name '.lab-*' -exec ls -S {} + | head -n 1)`;
  const script = `${findCommand}
[ -n "$file" ] || { echo 'no file in the state directory matches ${pattern}; check the option "file"' >&2; exit 1; }
cp "$file" .lab-undamaged; echo "$file" >.lab-damaged
place=$(perl -e '${DAMAGE_SCRIPT}' "$file" ${spec.how} ${relativePosition} ${bitIndex})
echo $place $(cksum <.lab-undamaged) $(cksum <"$file") "$file"`;
  const output = await runScript(node, script);

  // The script prints: offset, size, old checksum, old size, new checksum, new size, path. The path may contain spaces.
  const words = output.split(' ');
  const [offset = '', sizeBytes = ''] = words;
  const checksumBefore = words[2] ?? '';
  const checksumAfter = words[4] ?? '';
  // The evidence is shared, and the file may be a customer's upload.
  const filePath = hideValuesInPath(words.slice(6).join(' '));

  const location = `byte ${offset} of ${sizeBytes}`;
  const descriptionByMode = {
    torn: `${filePath} was truncated at ${location}`,
    flipped: `one bit of ${location} in ${filePath} was flipped`,
    zeroed: `the first page of ${filePath} was zeroed`,
  };
  const claim = `${node.name}: ${descriptionByMode[spec.how]} (${checksumBefore} → ${checksumAfter})`;
  return [{ claim, holds: checksumBefore !== checksumAfter }];
}

/** Runs a bash script in the state directory of the stopped node, and returns its output. */
function runScript(node: ClusterNode, script: string): Promise<string> {
  return requireCapability(node.runInStateDirectory?.(script));
}
