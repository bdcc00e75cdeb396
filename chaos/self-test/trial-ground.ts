/**
 * Tries one fault after the other on a cluster while clients write. Each fault must take effect, and be gone
 * afterwards, within a time limit.
 */
import { errorMessage } from '../kernel/error-message.ts';
import { connectEngine } from '../backends/containers/engine.ts';
import type { Cluster } from '../faults/cluster.ts';
import { isolate } from '../faults/grudges.ts';
import type { Trial } from '../faults/kind.ts';
import type { FaultSpec } from '../faults/registry.ts';
import { History } from '../history/history.ts';
import type { ClusterNode } from '../kernel/cluster.ts';
import type { Check, Evidence } from '../kernel/fault.ts';
import { english } from '../kernel/messages/message.ts';
import { poll } from '../kernel/poll.ts';
import { MACHINE_TIME } from '../kernel/time.ts';
import { closeStage, openStage } from '../lattice/stage.ts';
import { UniqueFacts } from '../lattice/workloads/unique-facts.ts';
import { reachSteadyState } from '../lattice/steps.ts';
import type { Play } from '../lattice/steps.ts';
import { injectAndHeal } from '../nemesis/inject.ts';

export interface Phase {
  readonly ok: boolean;
  readonly tookMs: number;
  readonly checks: readonly Check[];
}

export interface Outcome {
  readonly state: 'proven' | 'failed' | 'unsupported';
  /** why it is unsupported, or what went wrong; else how it was done */
  readonly reason: string;
  readonly inForce: Phase;
  readonly heals: Phase;
}

const PACE = { writeEveryMs: 300, readEveryMs: 250 };
const STATUS_EVERY_MS = 100;
const LOOK_EVERY_MS = 500;
/** Evidence needs traffic: a node that has given up on a peer tries again only every few seconds. */
const PROOF_BUDGET_MS = 25_000;
const NOT_TRIED: Phase = { ok: false, tookMs: 0, checks: [] };

/** Clients write from here on until `use` has ended. */
export async function onTrialGround(
  cluster: Cluster,
  signal: AbortSignal,
  use: (ground: TrialGround) => Promise<void>,
): Promise<void> {
  const notes = { progress: () => {}, measured: () => {}, proof: () => {} };
  const lab = {
    ...notes,
    cluster,
    history: new History(null),
    time: MACHINE_TIME,
    random: Math.random,
    signal,
  };
  const stage = openStage(lab, cluster, STATUS_EVERY_MS);
  const facts = new UniqueFacts(stage, PACE);
  try {
    await use(new TrialGround(cluster, { ...stage, facts }));
  } finally {
    await facts.stop();
    await closeStage(stage);
  }
}

export class TrialGround {
  readonly #cluster: Cluster;
  readonly #play: Play;

  constructor(cluster: Cluster, play: Play) {
    this.#cluster = cluster;
    this.#play = play;
  }

  async try({ spec }: Trial<FaultSpec>): Promise<Outcome> {
    return this.#tryWith(spec, async () => undefined);
  }

  /** Restarts the node's container from outside while it is cut off. The cut must come back. */
  async tryRestartUnderCut(): Promise<Outcome> {
    const { backend, runId, nodes } = this.#cluster;
    const [victim] = nodes;
    if (backend !== 'containers' || victim === undefined) {
      const reason = 'only an engine restarts what is not its own';
      return { state: 'unsupported', reason, inForce: NOT_TRIED, heals: NOT_TRIED };
    }
    const names = nodes.map(({ name }) => name);
    const grudges = isolate(names, victim.name);
    const spec: FaultSpec = { kind: 'partition', grudges, how: 'drop' };
    return this.#tryWith(spec, async () => {
      const engine = await connectEngine();
      const before = victim.url;
      await engine.container.dockerode.getContainer(`aethel-lab-${runId}-node-1`).restart({ t: 5 });
      // The published port changes with every start.
      await poll(async () => ([null, before].includes(urlOf(victim)) ? null : true), {
        everyMs: 50,
        budgetMs: PROOF_BUDGET_MS,
        signal: this.#play.signal,
      });
    });
  }

  /** @param meanwhile happens while the fault is in force, before its evidence */
  async #tryWith(spec: FaultSpec, meanwhile: () => Promise<void>): Promise<Outcome> {
    const reason = this.#cluster.supports(spec);
    if (reason !== null)
      return { state: 'unsupported', reason: english(reason), inForce: NOT_TRIED, heals: NOT_TRIED };
    let inForce = NOT_TRIED;
    try {
      await this.#settle();
      const fault = this.#cluster.fault(spec);
      let since = performance.now();
      const phase = ({ ok, checks }: Evidence): Phase => ({ ok, checks, tookMs: performance.now() - since });
      const gone = await injectAndHeal(fault, {
        inForce: meanwhile,
        proven: (evidence) => {
          inForce = phase(evidence);
          since = performance.now();
        },
        lifted: () => undefined,
        look: (evidence) => this.#untilProven(evidence),
      });
      const heals = phase(gone);
      return { state: inForce.ok && heals.ok ? 'proven' : 'failed', reason: fault.means, inForce, heals };
    } catch (error) {
      const what = errorMessage(error);
      return { state: 'failed', reason: what, inForce, heals: NOT_TRIED };
    }
  }

  /** P2P between all nodes and equal roots; then clients write again. */
  async #settle(): Promise<void> {
    const { facts } = this.#play;
    await facts.stopWriting();
    await reachSteadyState(this.#play);
    facts.start();
  }

  /** @returns the first evidence in which everything holds, or what there is when the budget is spent */
  async #untilProven(look: () => Promise<Evidence>): Promise<Evidence> {
    const whole = async (): Promise<Evidence | null> => {
      const evidence = await look();
      return evidence.ok ? evidence : null;
    };
    const { signal } = this.#play;
    return (await poll(whole, { everyMs: LOOK_EVERY_MS, budgetMs: PROOF_BUDGET_MS, signal })) ?? look();
  }
}

/** null: it has no place now */
function urlOf(node: ClusterNode): string | null {
  try {
    return node.url;
  } catch {
    return null;
  }
}
