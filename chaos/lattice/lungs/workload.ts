/**
 * Drives the lattice through a run. It has recovered when every node is on P2P again, and shows a write that each
 * node took after the heal. The clients never pause, so roots are compared only at the end.
 */
import { isLinkedWithAll } from '../cluster/linked.ts';
import type { OpenedCluster } from '../cluster/open.ts';
import { RECOVERY } from '../budgets.ts';
import { budgetOf } from '../../core/history/properties.ts';
import type { Action, Clients as Running, FaultWatch, Injection } from '../../core/workload.ts';
import type { ActionStep, Schedule } from '../../core/nemesis/schedule.ts';
import type { Lab } from '../../core/lab.ts';
import { ACTIONS } from './actions.ts';
import { Clients } from '../store/clients.ts';
import { Payers } from '../ledger/payers.ts';
import { TWO_SITES } from '../ledger/sites.ts';
import { measureInForce, measureLifted, untilNoticed } from './measures.ts';
import type { Observed } from './measures.ts';
import { Reactions } from './reactions.ts';
import { Settings } from '../settings.ts';
import { closeStage, openStage } from '../context.ts';
import {
  keepWriting,
  reachSteadyState,
  readFinals,
  readLast,
  until,
  untilSeen,
  writeFresh,
} from '../steps.ts';
import type { Play } from '../steps.ts';
import { UniqueFacts } from '../store/unique-facts.ts';
import { LAB } from '../../core/history/events.ts';

const RETURN_LIMIT_MS = 60_000;
/** Clients go on for this long after the last recovery, and then for two more writes, so that a relapse shows. */
const STABLE_MS = 2_000;

export class LatticeDriver implements Running {
  readonly #play: Play;
  readonly #clients: Clients;
  readonly #reactions: Reactions;
  readonly #recoveryBudgetMs: number | null;
  readonly #hasLedger: boolean;
  readonly #ledgerProgram: string | undefined;

  /** @param ledgerProgram default: this checkout's */
  constructor(
    lab: Lab,
    cluster: OpenedCluster,
    { settings, claims }: Pick<Schedule, 'settings' | 'claims'>,
    ledgerProgram?: string,
  ) {
    const { clients, 'status-every': statusEveryMs } = Settings.parse(settings);
    const stage = openStage(lab, cluster, statusEveryMs);
    this.#play = { ...stage, facts: new UniqueFacts(stage, clients.facts) };
    this.#clients = new Clients(stage, this.#play.facts, clients);
    this.#reactions = new Reactions(this.#play, claims);
    this.#recoveryBudgetMs = budgetOf(claims, 'recovery');
    this.#hasLedger = 'ledger' in claims;
    this.#ledgerProgram = ledgerProgram;
  }

  async start(): Promise<void> {
    await reachSteadyState(this.#play);
    await this.#clients.start();
    if (this.#hasLedger) this.#play.payers = await Payers.start(this.#play, this.#ledgerProgram);
    await keepWriting(this.#play, this.#play.members);
  }

  async status(name: string): Promise<unknown> {
    const member = this.#play.members.find(({ node }) => node.name === name);
    return (await member?.client.status().catch(() => null)) ?? null;
  }

  /** Faults that overlap others are not measured, because their times would mean nothing. */
  async watch(injection: Injection): Promise<FaultWatch> {
    const { id, spec, isAlone } = injection;
    const play = this.#play;
    const reaction = await this.#reactions.watch(injection);
    // Start watching before the injection: the engine may report the end of a node long after the others noticed it.
    const noticing = isAlone() ? untilNoticed(play, spec) : Promise.resolve(null);
    noticing.catch(() => undefined);
    let observed: Observed | null = null;
    return {
      inForce: async ({ begunAt, completeAt, hold }) => {
        observed = { id, spec, begunAt, wholeAt: completeAt, noticedAt: await noticing };
        await hold();
        await reaction.inForce();
        if (isAlone()) measureInForce(play, observed);
      },
      healed: async (at) => {
        if (isAlone() && observed !== null) measureLifted(play, observed, at);
        await reaction.healed();
      },
    };
  }

  action({ action, nodes, fields }: ActionStep): Action | null {
    const own = Object.hasOwn(ACTIONS, action) ? ACTIONS[action] : undefined;
    if (own === undefined) return null;
    const whyNot = (): string | null => {
      const { cluster } = this.#play;
      const names = cluster.nodes.map(({ name }) => name);
      const missing = nodes.filter((node) => !names.includes(node)).join(', ');
      if (missing !== '') return `there is no ${missing}; the nodes are ${names.join(', ')}`;
      const witnesses: readonly string[] = this.#hasLedger ? Object.values(TWO_SITES).flat() : [];
      if (own.needsLedger && !nodes.every((node) => witnesses.includes(node)))
        return `${action} needs the claim \`ledger\`, and one of node1 to node4`;
      return own.needsPorts && cluster.clientOf !== undefined
        ? 'these nodes have no ports to connect to'
        : null;
    };
    const members = this.#play.members.filter(({ node }) => nodes.includes(node.name));
    return {
      whyNot: whyNot(),
      perform: async (hold) =>
        void (await Promise.all(members.map((one) => own.perform(this.#play, one, fields, hold)))),
    };
  }

  recover(healedAt: number): Promise<void> {
    return this.#reactions.around(() => this.#recover(healedAt));
  }

  async #recover(healedAt: number): Promise<void> {
    const play = this.#play;
    const { members, observer, history } = play;
    const fresh = await writeFresh(play, members);
    const saysP2p = (name: string): boolean => {
      const latest = observer.latest(name);
      return latest !== null && latest.at > healedAt && latest.status.sync_mode === 'P2P';
    };
    const [backAt, seenAt] = await Promise.all([
      until(play, 'sync_mode P2P on all nodes', RETURN_LIMIT_MS, () =>
        members.every(({ node }) => saysP2p(node.name)),
      ),
      untilSeen(play, fresh),
    ]);
    const recoveredAt = history.add(LAB.mark.op('recovered'), Math.max(backAt, seenAt));
    play.measured({
      what: RECOVERY,
      from: healedAt,
      ms: recoveredAt - healedAt,
      budgetMs: this.#recoveryBudgetMs,
      round: 0,
    });
    play.progress('P2P and new writes everywhere');
    await this.#untilServing();
    await play.payers?.recover(healedAt);
  }

  /** Every node has P2P links to all others, takes writes, and shows theirs. */
  async #untilServing(): Promise<void> {
    const { members, observer } = this.#play;
    await until(this.#play, 'P2P between all nodes', RETURN_LIMIT_MS, () =>
      members.every(({ node }) => {
        const status = observer.latest(node.name)?.status;
        return status?.sync_mode === 'P2P' && isLinkedWithAll(status, members.length);
      }),
    );
    await keepWriting(this.#play, members);
  }

  async coolDown(): Promise<void> {
    await this.#play.time.wait(STABLE_MS, this.#play.signal);
    await this.#untilServing();
  }

  stop(): Promise<void> {
    return this.#clients.stop();
  }

  async readFinal(isWhole: boolean): Promise<void> {
    await (isWhole ? this.#play.payers?.finish() : this.#play.payers?.readLast());
    // Its heartbeats would keep the roots from settling.
    await this.#play.payers?.close();
    await (isWhole ? readFinals(this.#play) : readLast(this.#play));
  }

  async close(): Promise<void> {
    await this.#play.payers?.close();
    await this.#clients.stop();
    await this.#play.facts.stop();
    await closeStage(this.#play);
  }
}
