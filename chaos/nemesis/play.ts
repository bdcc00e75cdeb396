/**
 * Plays a schedule: wait for the steady state, start clients, perform every step at its time, and wait for the
 * recovery: P2P everywhere and equal roots that contain new writes. It acts and measures; checkers judge the history
 * afterwards.
 */
import { struckBy } from '../faults/registry.ts';
import type { LabCluster } from '../faults/cluster.ts';
import { evidenceOf, FaultError, liftQuietly } from '../kernel/fault.ts';
import type { LineOf } from '../history/line.ts';
import { say, sayKnown } from '../kernel/messages/message.ts';
import type { Localized } from '../kernel/messages/message.ts';
import { isLinkedWithAll } from '../backends/linked.ts';
import { blaming } from './blamed.ts';
import { ScenarioUnsupportedError } from './stage.ts';
import type { Stage } from './stage.ts';
import {
  keepWriting,
  reachSteadyState,
  readFinals,
  until,
  untilEqual,
  withFacts,
  writeFresh,
} from '../lattice/steps.ts';
import type { Play } from '../lattice/steps.ts';
import type { Member } from '../lattice/workloads/member.ts';
import { Clients } from '../lattice/clients.ts';
import { intrude } from '../lattice/intruder.ts';
import { measureInForce, measureLifted, untilNoticed } from '../lattice/measures.ts';
import type { Struck } from '../lattice/measures.ts';
import { endOf, roundsOf } from './schedule.ts';
import type { Schedule, Step } from './schedule.ts';
import { strike } from './strike.ts';

const RETURN_LIMIT_MS = 60_000;

type FaultStep = Extract<Step, { readonly do: 'fault' }>;
type ForceStep = Extract<Step, { readonly do: 'force' }>;
type IntrudeStep = Extract<Step, { readonly do: 'intrude' }>;

/** @returns the first reason why this cluster cannot play the schedule; null: it can */
function whyUnsupported(cluster: LabCluster, { steps }: Schedule): Localized | null {
  for (const step of steps) {
    const reason = step.do === 'fault' ? cluster.supports(step.spec) : null;
    if (reason !== null) return reason;
  }
  const hasPorts = cluster.clientOf === undefined;
  return hasPorts || steps.every((step) => step.do !== 'intrude') ? null : say('scenario.no-ports');
}

/** Throws ScenarioUnsupportedError before anything happens. */
export async function playSchedule(stage: Stage, schedule: Schedule): Promise<void> {
  const reason = whyUnsupported(stage.cluster, schedule);
  if (reason !== null) throw new ScenarioUnsupportedError(reason);
  await withFacts(stage, schedule.workloads.facts, async (play) => {
    const clients = new Clients(play.facts, play, schedule.workloads);
    play.observer.look(schedule.statusEveryMs);
    try {
      await reachSteadyState(play);
      await clients.prepare();
      clients.start();
      await keepWriting(play, play.members);
      play.history.add({ type: 'mark', mark: 'steady', node: '' });
      for (const round of roundsOf(schedule)) {
        const healedAt = await new Strikes(play, round, clients).all();
        await recover(play, round, healedAt);
        clients.start();
        await keepWriting(play, play.members);
      }
      await clients.stop();
    } finally {
      await clients.stop();
    }
    await readFinals(play);
  });
}

/** Runs the steps of one round. */
class Strikes {
  readonly #play: Play;
  readonly #schedule: Schedule;
  readonly #clients: Clients;
  readonly #ending = new AbortController();
  readonly #performed = new Map<Step, Promise<void>>();
  readonly #lastEnd: number;
  #startedAt = 0;
  #healedAt = 0;

  constructor(play: Play, schedule: Schedule, clients: Clients) {
    this.#play = play;
    this.#schedule = schedule;
    this.#clients = clients;
    this.#lastEnd = endOf(schedule);
    play.signal.addEventListener('abort', () => this.#ending.abort(play.signal.reason), { once: true });
  }

  /** Resolves when every fault is lifted. @returns when the last one was lifted */
  async all(): Promise<number> {
    const { history } = this.#play;
    this.#startedAt = history.now();
    this.#healedAt = this.#startedAt;
    const outcomes = await Promise.allSettled(
      this.#schedule.steps.map((step) => {
        const performed = this.#perform(step);
        this.#performed.set(step, performed);
        return performed;
      }),
    );
    this.#ending.signal.throwIfAborted();
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    history.add({ type: 'mark', mark: 'healed', node: '' }, this.#healedAt);
    return this.#healedAt;
  }

  async #perform(step: Step): Promise<void> {
    try {
      await this.#until(this.#startedAt + step.at);
      // On a slow machine a fault takes longer than planned. Steps that come after it in the schedule wait for it.
      const before = this.#schedule.steps.filter(({ at, holdMs }) => at < step.at && at + holdMs <= step.at);
      await Promise.all(before.map((one) => this.#performed.get(one) ?? Promise.resolve()));
      switch (step.do) {
        case 'fault':
          return await this.#strike(step);
        case 'force':
          return await this.#force(step);
        case 'intrude':
          return await this.#intrude(step);
      }
    } catch (error) {
      // No other step begins now. Steps in progress lift their own faults.
      this.#ending.abort(error);
      throw error;
    }
  }

  async #strike(step: FaultStep): Promise<void> {
    const { cluster, history } = this.#play;
    const { spec, id } = step;
    const nodes = struckBy(spec, this.#schedule.nodes);
    const mark = (phase: LineOf<'fault'>['phase'], at: number): number =>
      history.add({ type: 'fault', id, phase, spec, nodes }, at);
    const markLifted = (at: number): number => {
      const liftedAt = mark('lifted', at);
      this.#healedAt = Math.max(this.#healedAt, liftedAt);
      return liftedAt;
    };
    const fault = blaming(cluster.fault(spec));
    const named = { id, kind: sayKnown(`fault.${fault.name}`) ?? fault.name };
    this.#play.progress(`#${id} ${fault.name}: ${fault.means}`);
    const isNear = this.#overlaps(step);
    // Start watching before the injection: the engine may report the end of a node long after the others noticed it.
    const noticing = isNear ? Promise.resolve(null) : untilNoticed(this.#play, spec);
    noticing.catch(() => undefined);
    let struck: Struck | null = null;
    const gone = await strike(
      fault,
      {
        inForce: async ({ beganAt, completeAt }) => {
          const noticedAt = await noticing;
          const begunAt = mark('begun', history.timeOf(beganAt));
          struck = { id, spec, begunAt, wholeAt: mark('complete', history.timeOf(completeAt)), noticedAt };
          await this.#until(begunAt + step.holdMs);
          if (!isNear) measureInForce(this.#play, struck);
          if (this.#isLast(step)) await this.#clients.pause();
        },
        proven: (evidence) => {
          if (!evidence.ok) mark('unproven', history.now());
          this.#play.proof(say('proof.in-force', named), evidence);
          mark('lifting', history.now());
        },
        lifted: (at) => {
          const liftedAt = markLifted(history.timeOf(at));
          this.#play.progress(`#${id} ${fault.name} lifted`);
          if (!isNear && struck !== null) measureLifted(this.#play, struck, liftedAt);
        },
        failed: async (error) => {
          if (error instanceof FaultError) {
            // Play on: a violation that the other steps find still counts, though this run cannot pass any more.
            if (struck === null) mark('begun', history.now());
            mark('unproven', history.now());
            const evidence = evidenceOf([{ claim: error.message, holds: false }], { count: 0, bytes: 0 });
            this.#play.proof(say('proof.in-force', named), evidence);
          }
          await liftQuietly(fault);
          if (!(error instanceof FaultError)) throw error;
          markLifted(history.now());
        },
      },
      { probes: !isNear, probesWhenGone: !isNear && !this.#isLast(step) },
    );
    mark('gone', history.now());
    this.#play.proof(say('proof.gone', named), gone);
  }

  async #force({ holdMs, node, mode }: ForceStep): Promise<void> {
    const { history } = this.#play;
    const member = this.#memberOf(node);
    this.#play.progress(`forcing ${mode} on ${node}`);
    await member.client.force(mode);
    const begunAt = history.add({ type: 'force', node, mode });
    try {
      await this.#until(begunAt + holdMs);
    } finally {
      await member.client.force(null);
      this.#healedAt = Math.max(this.#healedAt, history.add({ type: 'force', node, mode: null }));
    }
  }

  async #intrude({ node }: IntrudeStep): Promise<void> {
    this.#play.progress(`an intruder at ${node}`);
    await intrude(this.#play, this.#memberOf(node));
    this.#healedAt = Math.max(this.#healedAt, this.#play.history.now());
  }

  #memberOf(name: string): Member {
    const member = this.#play.members.find(({ node }) => node.name === name);
    if (member === undefined) throw new RangeError(`there is no ${name}`);
    return member;
  }

  /** @param at on the history's clock */
  async #until(at: number): Promise<void> {
    const { time, history } = this.#play;
    const { signal } = this.#ending;
    for (;;) {
      signal.throwIfAborted();
      const leftMs = at - history.now();
      if (leftMs <= 0) return;
      await time.wait(Math.min(leftMs, LOOK_MS));
    }
  }

  /** Around the last heal only the nemesis writes, so that equal roots mean that its writes arrived everywhere. */
  #isLast({ at, holdMs }: Step): boolean {
    return at + holdMs >= this.#lastEnd;
  }

  #overlaps(step: Step): boolean {
    return this.#schedule.steps.some(
      (other) =>
        other !== step &&
        other.do === 'fault' &&
        other.at <= step.at + step.holdMs + AFTERMATH_MS &&
        other.at + other.holdMs + AFTERMATH_MS >= step.at,
    );
  }
}

const LOOK_MS = 250;
/** The effects of a fault last this much longer. Within this time of another fault, nothing is probed or measured. */
const AFTERMATH_MS = 3_000;

/** P2P everywhere, and equal roots that contain a write of every node made after the heal. */
async function recover(play: Play, { recoveryBudgetMs }: Schedule, healedAt: number): Promise<void> {
  const { members, observer, history } = play;
  await play.facts.pause();
  const fresh = await writeFresh(play, members);
  const saysP2p = (name: string): boolean => {
    const latest = observer.latest(name);
    return latest !== null && latest.at > healedAt && latest.status.sync_mode === 'P2P';
  };
  const [backAt, equalAt] = await Promise.all([
    until(play, say('wait.p2p-mode'), RETURN_LIMIT_MS, () => members.every(({ node }) => saysP2p(node.name))),
    untilEqual(play, fresh),
  ]);
  const recoveredAt = history.add({ type: 'mark', mark: 'recovered', node: '' }, Math.max(backAt, equalAt));
  play.measured({
    what: say('measured.recovered'),
    from: healedAt,
    ms: recoveredAt - healedAt,
    budgetMs: recoveryBudgetMs,
    round: 0,
  });
  play.progress('P2P everywhere, equal roots');
  await until(play, say('wait.p2p-between-all'), RETURN_LIMIT_MS, () =>
    members.every(({ node }) => {
      const seen = observer.latest(node.name);
      return seen && isLinkedWithAll(seen.status, members.length);
    }),
  );
}
