/**
 * Every variant of every fault takes effect and heals, in both real backends, while
 * clients write. `heal` throws unless both are proven. What this engine does not support is skipped.
 */
import { Lab } from 'aethel-chaos';
import type { FaultStep } from 'aethel-chaos';
import { lattice } from 'aethel-gate';
import { connectEngine, removeRun } from '../../../chaos/backends/docker/engine.ts';
import { ensureFaultsImage } from '../../../chaos/backends/docker/image.ts';
import { Disks } from '../../../chaos/backends/docker/disks.ts';
import { detectEngineFeatures } from '../../../chaos/backends/docker/engine-features.ts';
import { listFaultExamples } from '../../../chaos/core/fault-kind.ts';
import type { FaultSpec } from '../../../chaos/core/fault-spec.ts';
import { poll } from '../../../chaos/core/util/poll.ts';
import { LATTICE_FAULTS } from '../../faults/index.ts';
import { docker } from '../../../chaos/test/support/docker.ts';
import { useNextImage } from './next-image.ts';

const EXAMPLES = listFaultExamples(LATTICE_FAULTS, {
  nodes: ['node1', 'node2', 'node3'],
  ports: ['p2p', 'http'],
});
const NEEDS_CONTAINERS =
  /^(loss|latency|link|half-open|syscall|dns|crash|clock|disk-full|power-loss|upgrade|freeze: control group)/;

const engine = await connectEngine();
const runId = `doctor-${process.pid}`;
await ensureFaultsImage(engine, console.log, undefined);
const disks = new Disks(engine, runId);
await disks.create();
const missing = { ...(await detectEngineFeatures(engine, runId)).missing, disk: disks.unavailableReason };
await removeRun(engine, runId, null);

describe.each(['processes', 'containers'] as const)('on %s', (backend) => {
  const examples = EXAMPLES.filter(({ name }) => backend === 'containers' || !NEEDS_CONTAINERS.test(name));
  const reasonOf = ({ kind }: FaultSpec): string | null => {
    const capability = LATTICE_FAULTS.find(({ name }) => name === kind)?.needs;
    return backend === 'containers' && capability !== undefined ? (missing[capability] ?? null) : null;
  };
  const builder = Lab.compose('docker-compose.yml')
    .use(lattice)
    .scale('node', 3)
    .on(backend)
    .prepareFor(
      ...examples
        .map(({ spec }) => spec)
        .filter((spec) => reasonOf(spec) === null)
        .map(toStep),
    );
  /** The examples share a lab, in their order: `restore` needs `backup`. After a failure, the next gets a new one. */
  let shared: Lab | undefined;
  const withLab = (use: (lab: Lab) => Promise<void>) => async (): Promise<void> => {
    const lab = shared ?? (await builder.start());
    shared = undefined;
    await use(lab).catch((error: unknown) => lab.close().then(() => Promise.reject(error)));
    shared = lab;
  };
  // It also throws for broken claims, and a restart by somebody else counts as a crash.
  afterAll(async () => expect(String(await shared?.close().catch(String))).not.toMatch('left behind'));
  if (backend === 'containers') useNextImage();

  for (const { name, spec } of examples) {
    const reason = reasonOf(spec);
    (reason === null ? it : it.skip)(
      `${name} ${reason === null ? 'takes effect and heals' : `is unsupported: ${reason}`}`,
      withLab(async (lab) => (await lab.inject(toStep(spec))).heal()),
    );
  }

  if (backend === 'containers')
    it(
      'a cut comes back after somebody has restarted the container',
      withLab(async (lab) => {
        const [node] = lab.nodes;
        const cut = await lab.partition(node);
        const before = await node.endpoint();
        await docker([
          'restart',
          '-t',
          '5',
          await docker(['ps', '-q', '--filter', `publish=${before.port}`]),
        ]);
        // The published port changes with every start.
        const hasMoved = async (): Promise<true | null> =>
          (await node.endpoint().catch(() => before)).port !== before.port || null;
        expect(await poll(hasMoved, { everyMs: 50, budgetMs: 25_000 })).toBe(true);
        await cut.heal();
      }),
    );
});

/** The lab also accepts a fault as schedule.json has it. Users write no such faults, so they have no type. */
function toStep(spec: FaultSpec): FaultStep {
  return spec as unknown as FaultStep;
}
