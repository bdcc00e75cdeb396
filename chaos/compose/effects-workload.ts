/** Observes the effects of a run for their checks (../workloads/effects), and records the requests that deviate. */
import { hashWords } from '../backends/proxy/words.ts';
import { CallTracker } from '../core/history/call.ts';
import { FAULT_EVENT, LAB_EVENTS } from '../core/history/events.ts';
import type { Op } from '../core/history/op.ts';
import { findBudgetMs } from '../core/history/properties.ts';
import type { RunClaims } from '../core/history/properties.ts';
import { RaceWatch } from '../core/history/race-watch.ts';
import { TEST_PROCESS } from '../core/link.ts';
import type { LinkCondition, LinkEnds, ProxiedRequest, TrafficEvent } from '../core/link.ts';
import type { RunContext } from '../core/run-context.ts';
import { poll } from '../core/util/poll.ts';
import { announceWait } from '../core/util/waits.ts';
import type { TargetWorkload, WorkloadClients } from '../core/workload.ts';
import { DEFAULT_SETTLE_LIMIT_MS } from '../workloads/custom/clients.ts';
import { COMMAND_CALL_NAME } from '../workloads/custom/history.ts';
import { attributeEffects, toSafeName } from '../workloads/effects/attribution.ts';
import { EFFECT_CHECKS, TIMEOUTS_CLAIM } from '../workloads/effects/checkers.ts';
import { listCourses, listDelayedRequests } from '../workloads/effects/courses.ts';
import { EFFECT_CLAIMS, listDeviations, REPAIRABLE_CLAIMS } from '../workloads/effects/deviations.ts';
import type { Deviation } from '../workloads/effects/deviations.ts';
import { EFFECT_EVENTS, MAX_NAME_CHARS } from '../workloads/effects/history.ts';
import type { RequestCourse } from '../workloads/effects/history.ts';
import { readOperation } from '../workloads/effects/http-text.ts';
import { TrafficLog } from '../workloads/effects/traffic-log.ts';
import type { LoggedRequest, ServicePeriod } from '../workloads/effects/traffic-log.ts';
import {
  learnUsualEffects,
  listIrregularRoutes,
  MIN_SETTLING_MS,
} from '../workloads/effects/usual-effects.ts';
import type { UsualEffects } from '../workloads/effects/usual-effects.ts';
import type { TargetCluster } from './cluster.ts';

/** What the runs of one target, with the same variables, know about its effects. */
interface Knowledge {
  /** Null until a run has seen enough requests before its first fault. */
  usual: UsualEffects | null;
  /** The symptoms that have outlasted the whole time limit once, so that later runs need not wait that long. */
  readonly unrepairedSymptoms: Set<string>;
}

/** The clients work for this long before the first fault of a run that has to learn the usual effects. */
const LEARNING_MS = 3_000;
/** Such a run also waits for the second run of a command, at most for this long. */
const COMMAND_LEARNING_LIMIT_MS = 120_000;
const POLL_INTERVAL_MS = 250;
/** A service that has started again is without its proxy for a moment. */
const PROXY_START_MS = 5_000;
/** While the number of unfinished requests shrinks, the lab waits for at most this many time limits in a row. */
const MAX_REPAIR_PERIODS = 10;
const MAX_RECORDED_DEVIATIONS = 200;

export function observesEffects(claims: RunClaims): boolean {
  return [...EFFECT_CLAIMS, TIMEOUTS_CLAIM].some((name) => name in claims);
}

export function createEffectsWorkload(): TargetWorkload {
  const knowledgeBySettings = new Map<string, Knowledge>();
  return {
    ...EFFECT_CHECKS,
    open: (context, { claims, settings }) => {
      if (!observesEffects(claims)) return null;
      const noKnowledge = { usual: null, unrepairedSymptoms: new Set<string>() };
      return new EffectObserver(
        context,
        claims,
        knowledgeBySettings.getOrInsert(JSON.stringify(settings), noKnowledge),
      );
    },
  };
}

class EffectObserver implements WorkloadClients {
  readonly #context: RunContext;
  readonly #cluster: TargetCluster;
  readonly #claims: RunClaims;
  readonly #knowledge: Knowledge;
  readonly #log = new TrafficLog();
  readonly #subscriptions = new DisposableStack();
  /** For each connection of the workload, its latest request and those that are still open, by their index. */
  readonly #requestsByConnection = new Map<number, Map<number, LoggedRequest>>();
  /** The periods of each active fault, which end when it is lifted. */
  readonly #periodsByFault = new Map<number, { readonly endedAt: number }[]>();
  readonly #callTracker = new CallTracker();
  readonly #raceWatch = new RaceWatch();
  #steadyAt = Infinity;
  #commandSuccessCount = 0;
  /** When the latest call ended. The wait for repairs counts from then, so it overlaps those of the other checks. */
  #lastCallAt = 0;

  constructor(context: RunContext, claims: RunClaims, knowledge: Knowledge) {
    this.#context = context;
    this.#cluster = context.cluster as TargetCluster;
    this.#claims = claims;
    this.#knowledge = knowledge;
    context.history.addListener((op) => this.#addOperation(op));

    const { trafficListeners, stableEndpoints } = this.#cluster;
    const listener = this.#addTraffic.bind(this);
    trafficListeners.add(listener);
    this.#subscriptions.defer(() => trafficListeners.delete(listener));
    for (const { node, proxy } of stableEndpoints) {
      const condition = this.#observeRequests(node);
      proxy.impose(condition);
      this.#subscriptions.defer(() => proxy.lift(condition));
    }
  }

  async prepareRound(): Promise<void> {
    if (this.#knowledge.usual !== null || this.#log.faults.length > 0) return;

    const { history, time, signal } = this.#context;
    using _wait = announceWait(() => 'the usual effects of the requests');
    const hasSamples = async (): Promise<true | null> =>
      this.#cluster.target.command === undefined || this.#commandSuccessCount >= 2 ? true : null;
    await poll(hasSamples, { everyMs: POLL_INTERVAL_MS, budgetMs: COMMAND_LEARNING_LIMIT_MS, signal, time });
    await time.wait(Math.max(MIN_SETTLING_MS, this.#steadyAt + LEARNING_MS - history.now()), signal);
  }

  async readFinal(isRunComplete: boolean): Promise<void> {
    const { history } = this.#context;
    const log = this.#log;
    // The user's functions have all ended, so another copy can run the command while this one waits for repairs.
    this.#cluster.publishedPorts.endTurn();

    if (this.#raceWatch.hasOnlyRaces) return;

    const firstFaultAt = log.faults[0]?.startedAt;
    const usual =
      this.#knowledge.usual ?? learnUsualEffects(attributeEffects(log), firstFaultAt ?? history.now());
    // A run without proxies sees no effect, and must not teach the later ones.
    if (isRunComplete && log.effects.length > 0 && usual.coursesByRoute.size > 0)
      this.#knowledge.usual = usual;

    let courses: readonly RequestCourse[] = [];
    if (firstFaultAt !== undefined)
      courses =
        isRunComplete && !log.isFull
          ? await this.#waitForRepairs(usual)
          : listCourses(log, attributeEffects(log), usual, null);

    const deviating = courses.filter((course) => listDeviations(course).length > 0);
    // The failures come first, so that no number of warnings can displace one.
    const isFailure = (course: RequestCourse): boolean =>
      listDeviations(course).some(({ doubt }) => doubt === null);
    const recorded = deviating.toSorted((a, b) => Number(isFailure(b)) - Number(isFailure(a)));
    for (const course of recorded.slice(0, MAX_RECORDED_DEVIATIONS))
      history.add(EFFECT_EVENTS.deviation.createOp(course));

    // Only the assertions of a command depend on the delays.
    const delayed = this.#cluster.target.command === undefined ? [] : listDelayedRequests(courses, usual);
    if (delayed.length > 0) history.add(EFFECT_EVENTS.delays.createOp(delayed));

    const backgroundEffects = [...new Set(usual.backgroundKinds.values())].map((text) =>
      text.slice(0, MAX_NAME_CHARS),
    );
    history.add(
      EFFECT_EVENTS.comparison.createOp({
        requestCount: courses.length,
        isCut: log.isFull,
        backgroundEffects,
        irregularRoutes: listIrregularRoutes(usual),
      }),
    );
  }

  async close(): Promise<void> {
    this.#subscriptions.dispose();
  }

  /** Compares the requests until none lacks an effect, or until a whole time limit has passed without progress. */
  async #waitForRepairs(usual: UsualEffects): Promise<readonly RequestCourse[]> {
    const { history, time, signal } = this.#context;
    const { unrepairedSymptoms } = this.#knowledge;
    const getLimitMs = ({ claim, symptom }: Deviation): number => {
      const limitMs = findBudgetMs(this.#claims, claim) ?? 0;
      return unrepairedSymptoms.has(symptom) ? Math.min(limitMs, DEFAULT_SETTLE_LIMIT_MS) : limitMs;
    };
    const startedAt = this.#lastCallAt;
    let progress: { readonly at: number; readonly pendingCount: number } | null = null;
    let pending: readonly Deviation[] = [];
    using _wait = announceWait(
      () =>
        `a repair of this, at most ${Math.max(...pending.map(getLimitMs)) / 1_000} s: ${pending[0]?.symptom}`,
    );

    for (;;) {
      const now = history.now();
      const courses = listCourses(this.#log, attributeEffects(this.#log), usual, now - startedAt);
      pending = courses
        .flatMap(listDeviations)
        .filter(({ claim, doubt }) => doubt === null && REPAIRABLE_CLAIMS.some((name) => name === claim));
      progress ??= { at: startedAt, pendingCount: pending.length };
      if (pending.length < progress.pendingCount) progress = { at: now, pendingCount: pending.length };

      const limitMs = Math.max(0, ...new Set(pending.map(getLimitMs)));
      if (now - progress.at >= limitMs || now - startedAt >= MAX_REPAIR_PERIODS * limitMs) {
        for (const { symptom } of pending) unrepairedSymptoms.add(symptom);
        return courses;
      }

      // The comparison takes at most a fifth of the time, and grows rarer as the wait goes on.
      await time.wait(Math.max(POLL_INTERVAL_MS, 4 * (history.now() - now), (now - startedAt) / 20), signal);
      signal.throwIfAborted();
    }
  }

  #observeRequests(nodeName: string): LinkCondition {
    const { history } = this.#context;
    return {
      onRequest: (request) => {
        const { connection, index, message } = request;
        if (message?.isHttp !== true) return;

        const route = this.#toSafeName(message.name);
        const operation = message.kind === 'write' ? readOperation(request.text) : undefined;
        const fields = {
          route: operation === undefined ? route : `${route} {${operation}}`.slice(0, MAX_NAME_CHARS),
          to: this.#cluster.getServiceName(nodeName),
          isWrite: message.kind === 'write',
        };
        const words = fields.isWrite ? hashRequestWords(request) : [];
        const requests = this.#requestsByConnection.getOrInsertComputed(connection, () => new Map());
        for (const [otherIndex, other] of requests) if (other.status !== null) requests.delete(otherIndex);
        requests.set(index, this.#log.addRequest({ ...fields, words, startedAt: history.now() }));
      },
      onResponse: ({ connection, index, status }) => {
        const request = this.#requestsByConnection.get(connection)?.get(index);
        if (request !== undefined && status !== undefined)
          Object.assign(request, { status, endedAt: history.now() });
      },
    };
  }

  #addTraffic(event: TrafficEvent, link: Omit<LinkEnds, 'role'>): void {
    if (link.from === TEST_PROCESS) {
      this.#addWorkloadTraffic(event);
      return;
    }

    const { history } = this.#context;
    const at = history.now() - (performance.now() - event.at);
    const [from, to] = [this.#cluster.getServiceName(link.from), this.#cluster.getServiceName(link.to)];
    if (event.type === 'outwaited') {
      history.add(
        EFFECT_EVENTS.outwaited.createOp({
          from,
          to,
          name: this.#toSafeName(event.name),
          waitedMs: event.waitedMs,
        }),
        at,
      );
    } else if (event.type === 'gap' || link.from === '') {
      this.#log.gaps.push({ service: to, startedAt: at, endedAt: history.now() });
    } else {
      const writes = event.writes.map((write) => ({ ...write, name: this.#toSafeName(write.name) }));
      this.#log.addCommit(writes, { from, to, at, isResponseLost: event.isResponseLost });
    }
  }

  #addWorkloadTraffic(event: TrafficEvent): void {
    const requests = this.#requestsByConnection.get(event.connection);
    if (event.type === 'writes') {
      const request = requests?.get(event.index ?? -1);
      const isAccepted = event.writes.every(({ mayBeRefused }) => mayBeRefused !== true);
      const returnedWords = event.writes.flatMap((write) => write.returnedWords);
      if (request !== undefined) Object.assign(request, { isAccepted, returnedWords });
    } else if (event.type === 'gap') {
      for (const request of requests?.values() ?? [])
        request.endedAt = Math.min(request.endedAt, this.#context.history.now());
    }
  }

  #addOperation(op: Op): void {
    this.#raceWatch.add(op);
    const call = this.#callTracker.add(op);
    if (call !== null) this.#lastCallAt = op.time;
    if (call?.f === COMMAND_CALL_NAME && call.outcome === 'ok') this.#commandSuccessCount += 1;
    if (LAB_EVENTS.mark.is(op) && op.value === 'steady') this.#steadyAt = op.time;
    if (LAB_EVENTS.died.is(op)) this.#addOutage([op.node], op.time, op.time + 2 * PROXY_START_MS);
    if (!FAULT_EVENT.is(op)) return;

    const { id, phase, spec, nodes } = op.value;
    if (phase === 'begun') {
      const fault = { startedAt: op.time, endedAt: Infinity };
      this.#log.faults.push(fault);
      this.#periodsByFault.set(id, [
        fault,
        ...this.#addOutage(spec.kind === 'link' ? [] : nodes, op.time, Infinity),
      ]);
    } else if (phase === 'lifted') {
      for (const period of this.#periodsByFault.get(id) ?? [])
        Object.assign(period, { endedAt: 'service' in period ? op.time + PROXY_START_MS : op.time });
    }
  }

  #addOutage(nodeNames: readonly string[], startedAt: number, endedAt: number): readonly ServicePeriod[] {
    const outages = nodeNames.map((name) => ({
      service: this.#cluster.getServiceName(name),
      startedAt,
      endedAt,
    }));
    this.#log.outages.push(...outages);
    this.#log.gaps.push(...outages);
    return outages;
  }

  #toSafeName(name: string): string {
    return toSafeName(name, this.#context.secrets);
  }
}

/** The numbers in headers, such as a length, are no values. An idempotency key or a trace id is one. */
function hashRequestWords({ text }: ProxiedRequest): readonly number[] {
  const [head = '', ...bodyParts] = text.split('\r\n\r\n');
  const [requestLine = '', ...headers] = head.split('\r\n');
  const headerWords = hashWords(headers).filter((word) => word > 0);
  return [...hashWords([requestLine.replace(/ HTTP\/[\d.]+$/, ''), ...bodyParts]), ...headerWords];
}
