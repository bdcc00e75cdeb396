/**
 * The clients of a user's workloads (see ./types.ts). They call the user's functions throughout a run, and record each
 * call in the run's history.
 *
 * A workload may have items, such as orders or jobs. Its function `submit` creates an item, and its function `list`
 * reports which items the system has, and how often it has processed each. At the end of a run, the clients record that
 * list and the results of the user's checks, which ./checkers.ts then evaluates.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import type { Cluster, ClusterNode } from '../../core/cluster.ts';
import { findBudgetMs } from '../../core/history/properties.ts';
import type { RunClaims } from '../../core/history/properties.ts';
import { LimitExceededError, NotSteadyError } from '../../core/run-context.ts';
import type { RunContext } from '../../core/run-context.ts';
import { getErrorMessage } from '../../core/util/error-message.ts';
import { pollUntilNoProblem } from '../../core/util/poll.ts';
import { toShuffled } from '../../core/util/random.ts';
import { announceWait } from '../../core/util/waits.ts';
import type { WorkloadClients } from '../../core/workload.ts';
import { ITEM_RULES } from './checkers.ts';
import { CHECK_RESULT_EVENT, COMMAND_CALL_NAME, ITEMS_LISTED_EVENT } from './history.ts';
import type { ListedItems } from './history.ts';
import type { FunctionInvoker, InvocationResult } from './host.ts';
import type { CallRecord } from './types.ts';

export interface CustomClientsOptions {
  readonly workloads: readonly CustomWorkload[];
  /** The names of the user's checks. */
  readonly checkNames: readonly string[];
  /** Calls one of the user's functions. */
  readonly invoke: FunctionInvoker;
  /** The claims, which are the properties that the run checks, by name. A claim may have a budget (a time limit). */
  readonly claims: RunClaims;
  /**
   * How long the lab waits for every kind of call to succeed, before the first fault and after each recovery. After a
   * recovery, the budget of the claim `recovery` replaces this limit.
   */
  readonly successLimitMs: number;
  /** Before the first fault, a call that is still running extends the wait up to this limit. */
  readonly firstCallLimitMs: number;
}

/** The settings of a user's workload, without its functions. */
export interface CustomWorkload {
  readonly name: string;
  /** The number of concurrent clients, if the user has set it. */
  readonly clients?: number | undefined;
  /** The mean pause of a client between two calls. */
  readonly everyMs: number;
  /** The names of the functions that the clients call. They include `submit` if the workload has items. */
  readonly calls: readonly string[];
  /** Whether the workload submits items, and can list them at the end. */
  readonly hasItems: boolean;
}

interface OpenCall {
  readonly workload: CustomWorkload;
  readonly clientIndex: number;
  /** The kind of call, such as `orders.submit`. */
  readonly callName: string;
  readonly invokedAt: number;
}

/** The recent results of one kind of call, such as `orders.submit`. */
interface CallStatus {
  /** When the latest successful call began, or -1 if no call has succeeded. */
  readonly lastSuccessAt: number;
  readonly lastError: string;
}

/**
 * How long a final check is retried, unless its claim sets another limit. The value is a guess. It assumes that a
 * message queue retries failed work within seconds.
 */
export const DEFAULT_SETTLE_LIMIT_MS = 20_000;
/** While the backlog of unprocessed items shrinks, the lab waits for at most this many time limits in a row. */
const MAX_SETTLE_PERIODS = 10;
const DEFAULT_CLIENT_COUNT = 4;
/**
 * At regular intervals, all clients of a workload call at the same moment. A service uses the spare connections of its
 * pools only then, so a broken spare connection would otherwise go unnoticed.
 */
const MIN_BURST_INTERVAL_MS = 1_000;
/** The interval is at least this many pauses long, so that the bursts hardly add to the load. */
const PAUSES_PER_BURST = 4;
const POLL_INTERVAL_MS = 250;
/** After a fault, a client must end its open call before it can make a call that shows the recovery. */
const CALLS_PER_RECOVERY = 2;
/** A client counts as blocked once its call has taken this fraction of the time that is allowed for a recovery. */
const BLOCKED_FRACTION_OF_RECOVERY = 1 / 3;
const STOP_POLL_INTERVAL_MS = 10;
/** One attempt of a check or a list may take at least this long, even if the overall limit is shorter. */
const MIN_ATTEMPT_TIMEOUT_MS = 10_000;
/** If the JSON of a returned value is longer than this, only the start of that text is recorded. */
const MAX_VALUE_LENGTH = 4_000;
/** An error message quotes at most this many characters of an invalid list. */
const MAX_QUOTED_LENGTH = 200;
const MAX_EVIDENCE_LENGTH = 500;
/** A call's id begins with this many digits of a hash of the run's id. */
const CALL_ID_PREFIX_LENGTH = 10;
/** Ids of equal length keep the size of a request constant, by which a fault selects it under TLS. */
const CALL_NUMBER_DIGITS = 5;
/** A longer final list is split into several entries of the history. */
const MAX_ITEMS_PER_HISTORY_ENTRY = 10_000;

/** Validates the result of a workload's function `list`. */
const ItemList = z.array(
  z.union([
    z.string(),
    z.object({
      id: z.string(),
      processed: z.union([z.boolean(), z.int().min(0)]),
      evidence: z.string().optional(),
    }),
  ]),
);

/** Calls are numbered per cluster instead of per run, because a shared cluster keeps the items of its earlier runs. */
const lastCallNumberByCluster = new WeakMap<Cluster, number>();

export class CustomClients implements WorkloadClients {
  readonly #context: RunContext;
  readonly #servers: readonly ClusterNode[];
  readonly #options: CustomClientsOptions;
  readonly #completedCalls: CallRecord[] = [];
  /** The keys have the form `<workload>.<call>`. */
  readonly #statusByCallName = new Map<string, CallStatus>();
  readonly #stopController = new AbortController();
  /** The key of each open call is the controller that aborts the call. */
  readonly #openCalls = new Map<AbortController, OpenCall>();
  readonly #clientLoops: Promise<void>[] = [];
  /** The format of each workload's latest list. See `detectListFormat`. */
  readonly #listFormatByWorkload = new Map<string, 'ids' | 'flags' | undefined>();
  /** For each workload, the functions that its clients have not called in the current round. */
  readonly #dueFunctionsByWorkload = new Map<string, string[]>();
  #activeFaultCount = 0;
  /** When a fault was last healed, or 0 before the first fault. */
  #lastHealedAt = 0;
  /** How long it took at the start until every kind of call had succeeded. No first success was slower than this. */
  #firstSuccessMs = 0;
  /** When the latest successful run of the target's command ended. */
  #commandSucceededAt = -1;

  /** @param servers The nodes that serve clients. */
  constructor(context: RunContext, servers: readonly ClusterNode[], options: CustomClientsOptions) {
    this.#context = context;
    this.#servers = servers;
    this.#options = options;
  }

  /**
   * Starts the clients, and waits until every function of every workload has worked once.
   *
   * @throws NotSteadyError if some function does not work in time.
   */
  async start(): Promise<void> {
    const { workloads, successLimitMs } = this.#options;
    for (const workload of workloads) this.#startClients(workload);
    await this.#waitForFirstSuccesses();

    for (const { name, hasItems } of workloads) {
      if (!hasItems) continue;

      const listProblem = await this.#waitForNoProblem(`${name}.list to work`, successLimitMs, () =>
        this.#findListProblem(name, successLimitMs),
      );
      if (listProblem !== null)
        throw new NotSteadyError(
          `${name}.list does not work, although no fault has been injected yet: ${listProblem}`,
        );
    }
  }

  /** Called before each fault. These clients only need to know when the fault is healed. */
  watch(): { onHealed(healedAt: number): void } {
    this.#activeFaultCount += 1;
    return {
      onHealed: (healedAt) => {
        this.#activeFaultCount -= 1;
        this.#lastHealedAt = Math.max(this.#lastHealedAt, healedAt);
      },
    };
  }

  /** Waits until every kind of call has succeeded again after the faults were healed. */
  async recover(healedAt: number): Promise<void> {
    const limitMs = this.#recoveryLimitMs;
    const awaitedEvent = 'each call of the workload to succeed again after the fault';
    const problem = await this.#waitForNoProblem(awaitedEvent, limitMs, async () =>
      this.#describeFailingCalls(healedAt),
    );
    if (problem !== null) throw new LimitExceededError(awaitedEvent, limitMs, problem);
  }

  /**
   * Stops the clients and waits for their open calls. A call is aborted once it exceeds the budget of the claim
   * `calls-end`.
   */
  async stop(): Promise<void> {
    const { history, signal, time } = this.#context;
    const callLimitMs = findBudgetMs(this.#options.claims, 'calls-end') ?? DEFAULT_SETTLE_LIMIT_MS;
    this.#stopController.abort();

    using _wait = announceWait(() => `${this.#openCalls.size} open calls to end`);
    while (this.#openCalls.size > 0) {
      for (const [callController, { invokedAt }] of this.#openCalls) {
        // Only the time since the last fault was healed counts towards the limit.
        const faultFreeMs = history.now() - Math.max(invokedAt, this.#lastHealedAt);
        if (signal.aborted || faultFreeMs > callLimitMs) callController.abort();
      }
      await time.wait(STOP_POLL_INTERVAL_MS);
    }
    await Promise.all(this.#clientLoops);
  }

  /**
   * Records the final lists, and runs the user's checks. Both are skipped if the system has not recovered, because the
   * run has then failed already, and the system's state may still be changing.
   */
  async readFinal(hasRecovered: boolean): Promise<void> {
    const { workloads, checkNames, claims } = this.#options;
    if (!hasRecovered) return;

    this.#context.reportProgress('running the final checks');
    for (const { name, hasItems } of workloads) {
      if (hasItems) await this.#recordFinalList(name);
    }

    const claimedChecks = checkNames.filter((name) => name in claims);
    await Promise.all(claimedChecks.map((name) => this.#runCheck(name)));
  }

  #startClients(workload: CustomWorkload): void {
    for (const functionName of workload.calls) {
      const callName = `${workload.name}.${functionName}`;
      this.#statusByCallName.set(callName, { lastSuccessAt: -1, lastError: 'no call has finished yet' });
    }

    const clientCount = workload.clients ?? Math.max(DEFAULT_CLIENT_COUNT, this.#servers.length);
    for (let clientIndex = 0; clientIndex < clientCount; clientIndex += 1)
      this.#clientLoops.push(this.#runClient(workload, clientIndex));

    // A workload with a single client, such as a test suite, may not tolerate concurrent calls.
    if (clientCount > 1) this.#clientLoops.push(this.#runSpareClients(workload, clientCount));
  }

  /**
   * Runs one more client for each server whenever all regular clients are still blocked long after a fault. Without new
   * calls, nothing would show whether the system serves again. The blocked calls remain subject to `calls-end`.
   */
  async #runSpareClients(workload: CustomWorkload, clientCount: number): Promise<void> {
    const { history, time } = this.#context;
    const { signal } = this.#stopController;

    const areAllClientsBlocked = (): boolean => {
      const blockedSince = history.now() - BLOCKED_FRACTION_OF_RECOVERY * this.#recoveryLimitMs;
      const isRecovering = this.#activeFaultCount === 0 && this.#lastHealedAt > 0;
      if (!isRecovering || this.#lastHealedAt > blockedSince) return false;

      const blockedCalls = [...this.#openCalls.values()].filter(
        (call) =>
          call.workload === workload && call.clientIndex < clientCount && call.invokedAt <= blockedSince,
      );
      return blockedCalls.length === clientCount;
    };

    while (!signal.aborted) {
      await time.wait(POLL_INTERVAL_MS, signal);
      if (!areAllClientsBlocked()) continue;

      const clientIndexes = this.#servers.map((_, offset) => clientCount + offset);
      await Promise.all(clientIndexes.map((index) => this.#runClient(workload, index, areAllClientsBlocked)));
    }
  }

  get #recoveryLimitMs(): number {
    const { claims, successLimitMs } = this.#options;
    const defaultLimitMs = successLimitMs + Math.round(CALLS_PER_RECOVERY * this.#firstSuccessMs);
    return findBudgetMs(claims, 'recovery') ?? defaultLimitMs;
  }

  /**
   * Waits until every kind of call has succeeded once. A call that began within the success limit may finish, because a
   * slow call is no sign of a broken system.
   *
   * @throws NotSteadyError if some kind of call does not succeed in time.
   */
  async #waitForFirstSuccesses(): Promise<void> {
    const { history, time, signal, secrets } = this.#context;
    const { preparedStartLimitMs } = this.#context.cluster;
    const successLimitMs = preparedStartLimitMs ?? this.#options.successLimitMs;
    const firstCallLimitMs = preparedStartLimitMs ?? this.#options.firstCallLimitMs;
    const startedAt = history.now();
    using _wait = announceWait(
      () => `the first successful call: ${secrets.redact(this.#describeFailingCalls(0) ?? '')}`,
    );

    // The time 0 is the start of the run, so any success counts.
    while (this.#describeFailingCalls(0) !== null) {
      const elapsedMs = history.now() - startedAt;
      const elapsedSeconds = Math.floor(elapsedMs / 1000);
      const runningCalls = this.#listRunningFirstCalls(startedAt + successLimitMs);

      const limitMs = runningCalls.length > 0 ? Math.max(successLimitMs, firstCallLimitMs) : successLimitMs;
      if (elapsedMs >= limitMs)
        throw new NotSteadyError(
          `a call of the workload never succeeded in ${elapsedSeconds} s, although no fault had been ` +
            `injected yet. Check that the call works against the healthy system: ${this.#describeFailingCalls(0)}`,
          `no call succeeded in ${elapsedSeconds} s: ${this.#describeFailingCalls(0)}`,
        );

      await time.wait(POLL_INTERVAL_MS, signal);
      signal.throwIfAborted();
    }
    this.#firstSuccessMs = history.now() - startedAt;
  }

  /** Lists the open calls that began before this time, and whose kind of call has never succeeded. */
  #listRunningFirstCalls(beforeTime: number): readonly OpenCall[] {
    return [...this.#openCalls.values()].filter(({ callName, invokedAt }) => {
      const hasSucceeded = (this.#statusByCallName.get(callName)?.lastSuccessAt ?? -1) >= 0;
      return !hasSucceeded && invokedAt < beforeTime;
    });
  }

  /** Calls the workload's functions, one at a time, until the clients are stopped or this one is no longer needed. */
  async #runClient(workload: CustomWorkload, clientIndex: number, isNeeded = () => true): Promise<void> {
    const { time, random } = this.#context;
    const { signal } = this.#stopController;

    // A random initial delay keeps the clients from running in lockstep.
    await time.wait(workload.everyMs * random(), signal);
    while (!signal.aborted && isNeeded()) {
      await this.#performCall(workload, this.#takeNextFunction(workload), clientIndex);

      const jitterFactor = 0.5 + random();
      const burstIntervalMs = Math.max(MIN_BURST_INTERVAL_MS, PAUSES_PER_BURST * workload.everyMs);
      const untilBurstMs = burstIntervalMs - (time.now() % burstIntervalMs);
      await time.wait(Math.min(workload.everyMs * jitterFactor, untilBurstMs), signal);
    }
  }

  /** A recovery needs a success of every function. With independent picks, 15 functions would take 50 calls. */
  #takeNextFunction({ name, calls }: CustomWorkload): string {
    const dueFunctions = this.#dueFunctionsByWorkload.getOrInsert(name, []);
    if (dueFunctions.length === 0) dueFunctions.push(...toShuffled(calls, this.#context.random));
    return dueFunctions.pop() ?? '';
  }

  /** Calls one function of a workload, and records the call in the history. */
  async #performCall(workload: CustomWorkload, functionName: string, clientIndex: number): Promise<void> {
    const { history, secrets, cluster, random } = this.#context;
    const node = this.#servers[clientIndex % this.#servers.length];
    const callName = `${workload.name}.${functionName}`;
    const input = { id: generateCallId(cluster), client: clientIndex };

    // `f` is the history's name for the function that is called.
    const { invokedAt, complete } = history.invoke({ f: callName, value: input, node: node?.name });
    const callController = new AbortController();
    this.#openCalls.set(callController, { workload, clientIndex, callName, invokedAt });

    const path = getFunctionPath(workload, functionName);
    const result = await this.#invokeFunction(
      path,
      { ...input, random: random() },
      callController.signal,
      node,
    );

    const value = truncateValue(result.value);
    const redactedValue = secrets.redactJsonAndKeys(value ?? null);
    const redactedError = result.error ? secrets.redact(result.error) : result.error;
    const endedAt = complete(result.outcome, redactedValue, redactedError);
    this.#openCalls.delete(callController);

    this.#completedCalls.push({
      workload: workload.name,
      call: functionName,
      ...input,
      ...result,
      value,
      invokedAt,
      endedAt,
    });
    this.#updateCallStatus(callName, result, invokedAt);
    if (callName === COMMAND_CALL_NAME && result.outcome === 'ok') this.#commandSucceededAt = endedAt;
  }

  #updateCallStatus(callName: string, result: InvocationResult, invokedAt: number): void {
    const previous = this.#statusByCallName.get(callName) ?? { lastSuccessAt: -1, lastError: '' };
    const hasSucceeded =
      result.outcome === 'ok' || this.#context.cluster.hasServedSince?.(invokedAt) === true;
    this.#statusByCallName.set(callName, {
      lastSuccessAt: hasSucceeded ? Math.max(previous.lastSuccessAt, invokedAt) : previous.lastSuccessAt,
      lastError: result.error ?? previous.lastError,
    });
  }

  /** Returns null if the workload lists at least one processed item, and otherwise what is wrong with its list. */
  async #findListProblem(workloadName: string, limitMs: number): Promise<string | null> {
    const itemsOrError = await this.#fetchList(workloadName, limitMs);
    if (typeof itemsOrError === 'string') return itemsOrError;
    if (itemsOrError.length === 0) return 'its result contains none of the ids that were passed to submit()';

    const hasProcessedItem = itemsOrError.some(([, processedCount]) => processedCount > 0);
    return hasProcessedItem ? null : 'it reports none of the submitted items as processed';
  }

  /**
   * Lists the items repeatedly until none is lost or unprocessed, or a whole time limit has passed without progress. A
   * worker that is still reducing its backlog has not abandoned the remaining items. Records only the last list.
   */
  async #recordFinalList(workloadName: string): Promise<void> {
    const { history, secrets } = this.#context;
    const limitMs = findBudgetMs(this.#options.claims, 'all-processed') ?? DEFAULT_SETTLE_LIMIT_MS;
    const acceptedCalls = this.#listSubmitCalls(workloadName).filter((call) => call.outcome === 'ok');

    let itemsOrError = [] as ListedItems | string;
    for (let period = 0; period < MAX_SETTLE_PERIODS; period += 1) {
      const pendingCounts: number[] = [];
      const problem = await this.#waitForNoProblem(`all items of ${workloadName}`, limitMs, async () => {
        itemsOrError = await this.#fetchList(workloadName, limitMs);
        if (typeof itemsOrError === 'string') return itemsOrError;

        const pendingIds = this.#listPendingItemIds(acceptedCalls, itemsOrError);
        pendingCounts.push(pendingIds.length);
        return pendingIds[0] ?? null;
      });

      const hasBacklogShrunk = (pendingCounts.at(-1) ?? 0) < (pendingCounts[0] ?? 0);
      if (problem === null || !hasBacklogShrunk) break;
    }

    if (typeof itemsOrError === 'string') {
      history.add(
        ITEMS_LISTED_EVENT.createOp({
          workload: workloadName,
          items: [],
          error: secrets.redact(itemsOrError),
        }),
      );
      return;
    }

    // An empty list gets an entry too, which shows that the listing has succeeded.
    const entryCount = Math.max(1, Math.ceil(itemsOrError.length / MAX_ITEMS_PER_HISTORY_ENTRY));
    const listFormat = this.#listFormatByWorkload.get(workloadName);
    for (let entryIndex = 0; entryIndex < entryCount; entryIndex += 1) {
      const start = entryIndex * MAX_ITEMS_PER_HISTORY_ENTRY;
      const items = itemsOrError.slice(start, start + MAX_ITEMS_PER_HISTORY_ENTRY);
      history.add(ITEMS_LISTED_EVENT.createOp({ workload: workloadName, shows: listFormat, items }));
    }
  }

  /** Returns the ids of the accepted items that are missing or unprocessed in violation of a claim. */
  #listPendingItemIds(acceptedCalls: readonly CallRecord[], items: ListedItems): readonly string[] {
    // Only a violation of these two claims can disappear by waiting.
    const claimNames = ['no-lost-items', 'all-processed'].filter((name) => name in this.#options.claims);
    const rules = claimNames.flatMap((name) => ITEM_RULES[name] ?? []);
    const itemsById = Map.groupBy(items, ([id]) => id);

    const pendingCalls = acceptedCalls.filter((call) => {
      const processedCounts = (itemsById.get(call.id) ?? []).map(([, processedCount]) => processedCount);
      const isAccepted = true;
      return rules.some((rule) => rule.findProblem(isAccepted, processedCounts) !== null);
    });
    return pendingCalls.map((call) => call.id);
  }

  /**
   * Calls the workload's function `list`.
   *
   * @returns The listed items that this run has submitted, or an error message if the function did not return a list.
   */
  async #fetchList(workloadName: string, limitMs: number): Promise<ListedItems | string> {
    const path = ['workloads', workloadName, 'list'];
    const { value, error } = await this.#invokeFunction(path, {}, this.#createAttemptSignal(limitMs));

    const items = ItemList.safeParse(value).data;
    if (items === undefined) {
      if (error !== undefined) return error;
      const quotedValue = JSON.stringify(value)?.slice(0, MAX_QUOTED_LENGTH);
      return `list() must return an array of ids or of { id, processed }, but it returned ${quotedValue}`;
    }
    this.#listFormatByWorkload.set(workloadName, detectListFormat(items));

    const itemsWithCounts = items.map((item) => this.#toListedItem(item));
    const submittedIds = new Set(this.#listSubmitCalls(workloadName).map((call) => call.id));
    return itemsWithCounts.filter(([id]) => submittedIds.has(id));
  }

  /** A bare id counts as processed once, and so does `processed: true`. Such an item needs no evidence. */
  #toListedItem(item: z.infer<typeof ItemList>[number]): ListedItems[number] {
    if (typeof item === 'string') return [item, 1];

    const processedCount = Number(item.processed);
    if (processedCount === 1 || item.evidence === undefined) return [item.id, processedCount];

    const evidence = this.#context.secrets.redact(item.evidence).slice(0, MAX_EVIDENCE_LENGTH);
    return [item.id, processedCount, evidence];
  }

  /** Repeats a user's check until it passes or the time is up, and records the last result. */
  async #runCheck(name: string): Promise<void> {
    const { history, secrets } = this.#context;
    const limitMs = findBudgetMs(this.#options.claims, name) ?? DEFAULT_SETTLE_LIMIT_MS;

    let attemptCount = 0;
    const problem = await this.#waitForNoProblem(`the check ${name} to pass`, limitMs, async () => {
      attemptCount += 1;
      const signal = this.#createAttemptSignal(limitMs);
      const { value, error } = await this.#invokeFunction(
        ['checks', name],
        { calls: this.#completedCalls },
        signal,
      );
      if (error !== undefined) return error;

      // A check that returns nothing passes, but any other falsy value fails.
      const hasPassed = value === undefined || Boolean(value);
      return hasPassed ? null : `the check returned ${JSON.stringify(value)}`;
    });

    const errorField = problem === null ? {} : { error: secrets.redact(problem) };
    history.add(CHECK_RESULT_EVENT.createOp({ name, tries: attemptCount, ...errorField }));
  }

  /**
   * Calls one of the user's functions with the URL of a node added to its context. If that node is not running, the
   * call fails without reaching the function.
   */
  async #invokeFunction(
    path: string[],
    context: object,
    signal: AbortSignal,
    node = this.#servers[0],
  ): Promise<InvocationResult> {
    let url: string;
    try {
      // The stable endpoint is preferred, because it stays the same when the node restarts. The direct endpoint is
      // looked up in any case, because that lookup throws if the node is not running.
      const directEndpoint = node?.endpoint();
      const endpoint = node?.getStableEndpoint?.() ?? directEndpoint;
      url = `http://${endpoint?.host}:${endpoint?.port}`;
    } catch (error) {
      return { outcome: 'fail', error: getErrorMessage(error) };
    }
    return this.#options.invoke({ path, context: { ...context, url } }, signal);
  }

  /** Creates a signal that aborts when one attempt of a check or a list times out, or when the run is interrupted. */
  #createAttemptSignal(limitMs: number): AbortSignal {
    const timeoutSignal = AbortSignal.timeout(Math.max(MIN_ATTEMPT_TIMEOUT_MS, limitMs));
    return AbortSignal.any([this.#context.signal, timeoutSignal]);
  }

  #listSubmitCalls(workloadName: string): readonly CallRecord[] {
    return this.#completedCalls.filter(
      (record) => record.workload === workloadName && record.call === 'submit',
    );
  }

  /** Describes the kinds of call that have not succeeded since this time. Returns null if all have succeeded. */
  #describeFailingCalls(sinceTime: number): string | null {
    const descriptions: string[] = [];
    for (const [callName, { lastSuccessAt, lastError }] of this.#statusByCallName) {
      // A command makes many requests, so its success shows that the system was serving until the command's end.
      const hasCommandServed = callName === COMMAND_CALL_NAME && this.#commandSucceededAt > sinceTime;
      if (lastSuccessAt < sinceTime && !hasCommandServed) descriptions.push(`${callName}: ${lastError}`);
    }
    return descriptions.length === 0 ? null : descriptions.join('; ');
  }

  /** Calls `findProblem` until it returns null, and then returns null. If the time is up, returns the last problem. */
  async #waitForNoProblem(
    awaitedEvent: string,
    limitMs: number,
    findProblem: () => Promise<string | null>,
  ): Promise<string | null> {
    const { signal, time } = this.#context;
    using _wait = announceWait(() => `${awaitedEvent}, at most ${limitMs / 1_000} s`);
    const problem = await pollUntilNoProblem(findProblem, {
      everyMs: POLL_INTERVAL_MS,
      budgetMs: limitMs,
      signal,
      time,
    });
    signal.throwIfAborted();
    return problem;
  }
}

function generateCallId(cluster: Cluster): string {
  const callNumber = (lastCallNumberByCluster.get(cluster) ?? 0) + 1;
  lastCallNumberByCluster.set(cluster, callNumber);

  // The run's id is part of the project's name. It is hidden as private if a service has that name in its settings.
  const prefix = hash('sha256', cluster.runId).slice(0, CALL_ID_PREFIX_LENGTH);
  return `${prefix}-${String(callNumber).padStart(CALL_NUMBER_DIGITS, '0')}`;
}

/** Returns where the user has defined a function. `submit` is a field of its workload. The others are in `calls`. */
function getFunctionPath(workload: CustomWorkload, functionName: string): string[] {
  const workloadPath = ['workloads', workload.name];
  const isSubmit = workload.hasItems && functionName === 'submit';
  return isSubmit ? [...workloadPath, functionName] : [...workloadPath, 'calls', functionName];
}

/** Returns the value itself if it is small, and otherwise the start of its JSON text. */
function truncateValue(value: unknown): unknown {
  const json = JSON.stringify(value ?? null);
  return json.length > MAX_VALUE_LENGTH ? json.slice(0, MAX_VALUE_LENGTH) : value;
}

/**
 * Returns the format in which a list reports the processing of its items: `ids` for bare ids, or `flags` for booleans.
 * Returns undefined for counts, which are the default format.
 */
function detectListFormat(items: z.infer<typeof ItemList>): 'ids' | 'flags' | undefined {
  const processedValues = items.flatMap((item) => (typeof item === 'string' ? [] : [item.processed]));
  if (processedValues.some((processed) => typeof processed === 'number')) return undefined;
  return processedValues.some((processed) => typeof processed === 'boolean') ? 'flags' : 'ids';
}
