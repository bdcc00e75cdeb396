/**
 * The lab's built-in clients. They read and write the system under test through an adapter (a user's module, see
 * ./adapter-types.ts), and record every operation in the run's history for the checkers. Each client uses only one
 * node, so the history shows what the users of that node experience during a fault.
 *
 * Every node gets these clients:
 *
 * - One client adds new keys at a steady rate, without waiting for earlier writes. It reveals lost writes and outages.
 * - One client inserts keys, and later overwrites each key once. It reveals lost updates.
 * - Several clients concurrently read, write and compare-and-swap the registers, which are a few keys that all clients
 *   share. They reveal stale reads and races.
 * - If the run checks bank transfers, several clients concurrently transfer money and read all balances.
 *
 * Without an adapter, a node instead gets one client that repeats the target's health probe.
 *
 * An operation's field `f` names its kind, such as `add` or `cas` (compare-and-swap). Its outcome is `ok`, `fail` (it
 * certainly had no effect) or `info` (its effect is unknown).
 */
import { hash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { getErrorMessage } from '../../core/util/error-message.ts';
import { mapValues } from '../../core/util/map-values.ts';
import type { Adapter, AdapterNode, AdapterCall } from './adapter-types.ts';
import { COMMON_ACCOUNT, isRead, isSuccessfulWriteOrProbe, MISMATCH_ERROR } from './operations.ts';
import type { AdapterOperation, Readback } from './operations.ts';
import type { History } from '../../core/history/history.ts';
import type { Secrets } from '../../core/util/secrets.ts';
import { listUnconfirmedRegisterWrites } from './final-state.ts';
import { raceWithAbort } from '../../core/util/poll.ts';
import { FAULT_EVENT } from '../../core/history/events.ts';

/** A node that serves clients. */
export interface ServerNode extends AdapterNode {
  readonly isUp: boolean;
}

export interface AdapterClientsDependencies {
  /** The settings for the clients, from the file that describes the system under test (the target). */
  readonly target: {
    readonly adapter: Adapter | null;
    /** `every` is the mean time between two requests of a client, and `timeout` is a request's limit, both in ms. */
    readonly clients: { readonly every: number; readonly timeout: number };
  };
  /**
   * Sends the target's health probe, and rejects if the probe fails.
   *
   * @returns The class of the HTTP status, such as `2xx`, or null if the probe does not use HTTP.
   */
  readonly sendProbe?: (call: AdapterCall) => Promise<string | null>;
  readonly servers: readonly ServerNode[];
  readonly variables: AdapterCall['variables'];
  /** Returns a random number that is at least 0 and less than 1. */
  readonly random: () => number;
  readonly history: History;
  readonly secrets: Secrets;
}

/** There are only a few registers, so that different clients contend for them. */
const REGISTER_KEYS = ['register-a', 'register-b', 'register-c'];
/**
 * The number of clients of one node that send their requests together. The requests of independent clients would hardly
 * overlap on a fast node.
 */
const CONCURRENT_CLIENTS = 3;
/** Concurrent clients send their requests in rounds. The time between two rounds is `clients.every` times this. */
const ROUND_INTERVAL_FACTOR = 2;
const READ_PROBABILITY = 0.4;
const CAS_PROBABILITY = 0.35;
/** The probability that a compare-and-swap expects an outdated value, which the node must refuse. */
const OUTDATED_CAS_PROBABILITY = 0.3;
/** How many recent values of each register are remembered for compare-and-swap operations. */
const MAX_RECENT_VALUES = 2 * CONCURRENT_CLIENTS;
/** The probability that the updating client overwrites a key instead of inserting a new key. */
const UPDATE_PROBABILITY = 0.5;
/** The probability that an update uses compare-and-swap instead of a plain write. */
const UPDATE_BY_CAS_PROBABILITY = 0.5;
const MAX_IN_FLIGHT_PER_CLIENT = 32;
const FINAL_READ_CONCURRENCY_PER_NODE = 8;
/** If a node can list its keys, the final reads fetch the values of only about this many listed keys. */
const MAX_SAMPLED_VALUES = 2_000;
/**
 * The final reads test a node's data, not its speed. They get a long timeout, because they come in a burst, which a
 * busy machine serves slowly.
 */
const FINAL_READ_TIMEOUT_MS = 10_000;
/** A node's baseline is this many requests from before the first fault. It shows how the node normally responds. */
const BASELINE_REQUEST_COUNT = 5;
/** Longer values and errors are truncated before they are recorded. */
const MAX_VALUE_LENGTH = 1_000;
const MAX_ERROR_LENGTH = 250;
const VALUE_HASH_LENGTH = 16;
const MAX_ACCOUNTS = 100;

/** Validates the result of the adapter's function `balances`. */
const Balances = z
  .record(z.string().max(100), z.int())
  .refine((balances) => Object.keys(balances).length <= MAX_ACCOUNTS);

type OperationRequest = Pick<AdapterOperation, 'f' | 'key' | 'value' | 'from'>;
type OperationResult = Pick<AdapterOperation, 'outcome'> &
  Partial<Pick<AdapterOperation, 'value' | 'balances' | 'isMismatch' | 'reason'>>;

export class AdapterClients {
  readonly #dependencies: AdapterClientsDependencies;
  /** Every `add` and `update`. Each is the last write of its key, and writes the key's own name as the value. */
  readonly #finalWrites: AdapterOperation[] = [];
  readonly #registerOperations: AdapterOperation[] = [];
  /** For each register, the last few values that any client has read or written, the newest first. */
  readonly #recentValuesByRegister = new Map<string, readonly string[]>();
  /** For each node, its last few `add` or `probe` operations before the first fault. */
  readonly #baselineByNode = new Map<string, readonly AdapterOperation[]>();
  /** For each kind of operation that was tried, the start time of its latest success, or -1 if it never succeeded. */
  readonly #lastSuccessAtByKind = new Map<AdapterOperation['f'], number>();
  /**
   * For each node, the latest time at which a fault may have damaged its registers. The clients read a register after
   * this time before they write it again. `expectFault` sets the time to Infinity, which allows only reads.
   */
  readonly #lastFaultAtByNode = new Map<string, number>();
  /** For each pair of a node and a register, when the latest successful read was invoked. */
  readonly #lastReadAtByNodeAndRegister = new Map<string, number>();
  /** When the last fault was healed. It is null before the first fault, and -Infinity until that fault is healed. */
  #lastHealedAt: number | null = null;
  /** The last node that has acknowledged a write or passed a probe. */
  #lastWorkingNode: ServerNode | undefined;
  /** The latest error of any request. A plain refusal has no error message, so the initial text describes that case. */
  #lastError = 'all requests are refused';
  #clientLoops: readonly Promise<void>[] = [];
  #isRunning = false;
  /** Whether `findOverwriteProblem` has written the first value of its key. */
  #hasWrittenFirstValue = false;
  #lastId = 0;

  constructor(dependencies: AdapterClientsDependencies) {
    this.#dependencies = dependencies;

    const { history, servers } = dependencies;
    history.addListener((op) => {
      // A fault of the start ends before the clients begin, so their baseline comes after it.
      if (!FAULT_EVENT.is(op) || op.value.spec.kind === 'start-up') return;

      const isHealed = op.value.phase === 'lifted';
      if (isHealed) this.#lastHealedAt = Math.max(this.#lastHealedAt ?? 0, op.time);

      // An active fault affects only its own nodes. Once it is healed, they can replicate their damage to every node.
      const affectedNodes = isHealed ? servers.map((server) => server.name) : op.value.nodes;
      for (const nodeName of affectedNodes) this.#lastFaultAtByNode.set(nodeName, history.now());
    });
  }

  /** Starts the clients of all nodes. The bank's clients are started only if `hasBank` is set. */
  start({ hasBank = false } = {}): void {
    const { servers, target } = this.#dependencies;
    const { adapter } = target;

    this.#isRunning = true;
    this.#clientLoops = servers.flatMap((node, index) => {
      if (adapter === null)
        return [this.#runClient(node, MAX_IN_FLIGHT_PER_CLIENT, () => this.#sendProbe(node))];

      const pendingInserts: AdapterOperation[] = [];
      const loops = [
        this.#runClient(node, MAX_IN_FLIGHT_PER_CLIENT, () => this.#addKey(node, adapter)),
        this.#runClient(node, 1, () => this.#insertOrUpdateKey(node, adapter, pendingInserts)),
        this.#runConcurrentClients(node, (key) => this.#sendRegisterOperation(node, adapter, key)),
      ];
      if (hasBank) {
        // The bank's clients ignore the register that each round chooses. They use one account per node instead.
        const account = `account-${index + 1}`;
        loops.push(this.#runConcurrentClients(node, () => this.#sendBankOperation(node, adapter, account)));
      }
      return loops;
    });
  }

  /**
   * Returns why the first fault must still wait, or null if it may begin. Three conditions must be met: some request
   * has succeeded, each node has had enough requests to show how it normally responds, and there is an acknowledged
   * update that a fault could lose. The last condition is dropped if updates keep failing.
   */
  findStartupProblem(): string | null {
    const { servers, target } = this.#dependencies;

    const hasAllBaselines = servers.every(
      (server) => this.#baselineByNode.get(server.name)?.length === BASELINE_REQUEST_COUNT,
    );
    if (!hasAllBaselines || this.#lastWorkingNode === undefined) return this.#lastError;
    if (target.adapter === null) return null;

    const updates = this.#finalWrites.filter((write) => write.f === 'update');
    const hasAcknowledgedUpdate = updates.some((update) => update.outcome === 'ok');
    const hasTriedEnoughUpdates = updates.length >= BASELINE_REQUEST_COUNT;
    return hasAcknowledgedUpdate || hasTriedEnoughUpdates
      ? null
      : 'no update of an existing key was acknowledged';
  }

  /**
   * Tests that the adapter's `write` can overwrite a key, by writing one key twice without recording that in the
   * history. Call it only after `findStartupProblem` has returned null.
   *
   * @returns A description of the problem if the key keeps its first value. Returns null in every other case, including
   *   errors, which are left to the checkers.
   */
  async findOverwriteProblem(adapter: Adapter): Promise<string | null> {
    const writeTwiceAndRead = async (call: AdapterCall): Promise<string | null> => {
      // This method may be called repeatedly, but the first value must be written only once.
      if (!this.#hasWrittenFirstValue) {
        this.#hasWrittenFirstValue = await adapter.write(call, 'v0');
        if (!this.#hasWrittenFirstValue) return null;
      }
      // The second value is the key's own name, as in the clients' updates.
      await adapter.write(call, 'key-0').catch(() => false);
      return adapter.read(call);
    };

    const node = this.#lastWorkingNode as ServerNode;
    const value = await this.#callAdapter(node, 'key-0', writeTwiceAndRead).catch(() => null);
    return value === 'v0'
      ? 'a key kept its first value after a second write, before any fault was injected'
      : null;
  }

  /** Returns a kind of operation that was tried, but has not succeeded since the last fault. Otherwise returns null. */
  findKindWithoutRecentSuccess(): string | null {
    const lastHealedAt = this.#lastHealedAt ?? -Infinity;
    for (const [kind, lastSuccessAt] of this.#lastSuccessAtByKind) {
      if (lastSuccessAt < lastHealedAt) return kind;
    }
    return null;
  }

  /**
   * Call this method before a fault is injected into these nodes. The clients then stop writing to the nodes' registers
   * until the fault appears in the history. Otherwise, a write could hide that a restarted node has lost a value.
   */
  expectFault(nodeNames: readonly string[]): void {
    this.#lastHealedAt ??= -Infinity;
    for (const nodeName of nodeNames) this.#lastFaultAtByNode.set(nodeName, Infinity);
  }

  /** Stops the clients, and resolves when all of their requests have ended. */
  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#clientLoops);
  }

  /**
   * Reads a node's registers, and every key that was added or updated.
   *
   * @param deadline After this signal aborts, the remaining keys are skipped, as if the node had not responded.
   */
  async readFinalState(node: ServerNode, adapter: Adapter, deadline: AbortSignal): Promise<Readback> {
    const listKeys = async (call: AdapterCall) => adapter.list?.(call);
    // Listing the keys concerns no particular key, so the call's key is empty.
    const listing = await this.#callAdapter(node, '', listKeys, FINAL_READ_TIMEOUT_MS).catch(() => []);
    const { presentKeys, keysToRead } = this.#planFinalReads(new Set(listing));
    const missingKeys: string[] = [];
    const wrongValueHashes: Record<string, string> = {};

    // Resolves with null if the key has no value, and with undefined if the read fails.
    const readValue = (key: string): Promise<string | null | undefined> =>
      this.#callAdapter(node, key, (call) => adapter.read(call), FINAL_READ_TIMEOUT_MS).catch(
        () => undefined,
      );

    // The concurrent readers share one iterator, so each key is read once.
    const unreadKeys = keysToRead.values();
    const runReader = async (): Promise<void> => {
      for (const key of unreadKeys) {
        if (deadline.aborted) continue;
        const value = await readValue(key);
        if (value === undefined) continue;

        // The expected value of a key is the key's own name.
        if (value === key) {
          presentKeys.push(key);
          continue;
        }
        missingKeys.push(key);
        // Only a hash of the value is kept, because all keys must fit into one line of the history.
        if (value !== null)
          wrongValueHashes[key] = hash('sha256', JSON.stringify(value)).slice(0, VALUE_HASH_LENGTH);
      }
    };
    await Promise.all(Array.from({ length: FINAL_READ_CONCURRENCY_PER_NODE }, runReader));

    const registerReads = await Promise.all(
      REGISTER_KEYS.map((key) => this.#readRegister(node, adapter, key, FINAL_READ_TIMEOUT_MS)),
    );
    return {
      node: node.name,
      at: this.#dependencies.history.now(),
      shown: presentKeys,
      missing: missingKeys,
      wrong: wrongValueHashes,
      registers: toRegisterValues(registerReads),
    };
  }

  /** Returns a copy of a readback (a node's final state) without secrets, which is safe to record in the history. */
  redactReadback(readback: Readback): Readback {
    if (readback.registers === null) return { ...readback };
    return { ...readback, registers: mapValues(readback.registers, (value) => this.#redactValue(value)) };
  }

  /** Returns whether all nodes have returned the same complete data, and no acknowledged write is missing from it. */
  haveNodesConverged(readbacks: readonly Readback[]): boolean {
    const [firstNode, ...otherNodes] = readbacks.map(({ shown, missing, wrong, registers }) => ({
      presentKeys: new Set(shown),
      readKeyCount: shown.length + missing.length,
      wrong,
      registers,
    }));
    if (firstNode === undefined) return false;

    const isComplete = firstNode.readKeyCount === this.#finalWrites.length && firstNode.registers !== null;
    if (!isComplete) return false;

    const hasLostKey = this.#finalWrites.some(
      (write) => write.outcome === 'ok' && !firstNode.presentKeys.has(write.key),
    );
    if (hasLostKey) return false;

    // The final values of the registers must also account for the acknowledged writes to them.
    if (listUnconfirmedRegisterWrites(this.#registerOperations, readbacks).length > 0) return false;

    return otherNodes.every((otherNode) => isDeepStrictEqual(otherNode, firstNode));
  }

  /**
   * Decides which keys the final reads can skip. An added key counts as present if the node has listed it, and only an
   * evenly spaced sample of these keys is read. An updated key is always read, because a listing does not show whether
   * the key has its old or its new value.
   */
  #planFinalReads(listedKeys: ReadonlySet<string>): { presentKeys: string[]; keysToRead: string[] } {
    const sampleInterval = Math.ceil(this.#finalWrites.length / MAX_SAMPLED_VALUES);
    const presentKeys: string[] = [];
    const keysToRead: string[] = [];

    for (const [index, { f: kind, key, outcome }] of this.#finalWrites.entries()) {
      const isSampled = index % sampleInterval === 0;
      const isListedAddition = kind === 'add' && outcome !== 'fail' && listedKeys.has(key);
      if (isListedAddition && !isSampled) presentKeys.push(key);
      else keysToRead.push(key);
    }
    return { presentKeys, keysToRead };
  }

  /**
   * Sends requests to a node until the clients are stopped. A request is skipped if the node is down, or if
   * `maxInFlight` requests are still open.
   *
   * @param intervalFactor Multiplies the target's mean time between two requests.
   */
  async #runClient(
    node: ServerNode,
    maxInFlight: number,
    sendRequest: () => Promise<unknown>,
    intervalFactor = 1,
  ): Promise<void> {
    const { target, random } = this.#dependencies;
    const requestsInFlight = new Set<Promise<unknown>>();

    while (this.#isRunning) {
      if (node.isUp && requestsInFlight.size < maxInFlight) {
        const request = sendRequest().finally(() => requestsInFlight.delete(request));
        requestsInFlight.add(request);
      }
      const jitterFactor = 0.5 + random();
      await delay(intervalFactor * target.clients.every * jitterFactor);
    }
    await Promise.all(requestsInFlight);
  }

  /**
   * Sends rounds of concurrent requests, which all get the same randomly chosen register. About half of a round's
   * requests start immediately, and the others start while those are in flight.
   */
  #runConcurrentClients(
    node: ServerNode,
    sendRequest: (key: string) => Promise<AdapterOperation>,
  ): Promise<void> {
    const { random, target } = this.#dependencies;
    let previousRoundMs = 0;

    const sendAndMeasure = async (key: string): Promise<number> => {
      const maxDelayMs = Math.min(previousRoundMs, target.clients.every);
      // The delay lies between -maxDelayMs and +maxDelayMs. With a negative delay, the request starts immediately.
      const delayMs = (2 * random() - 1) * maxDelayMs;
      if (delayMs >= 1) await delay(delayMs);

      const { invokedAt, endedAt } = await sendRequest(key);
      return endedAt - invokedAt;
    };

    const runRound = async (): Promise<void> => {
      const key = REGISTER_KEYS[Math.floor(random() * REGISTER_KEYS.length)] ?? '';
      const requests = Array.from({ length: CONCURRENT_CLIENTS }, () => sendAndMeasure(key));
      const durationsMs = await Promise.all(requests);
      previousRoundMs = Math.max(...durationsMs);
    };

    return this.#runClient(node, 1, runRound, ROUND_INTERVAL_FACTOR);
  }

  async #addKey(node: ServerNode, adapter: Adapter): Promise<void> {
    const key = `key-${this.#generateId()}`;
    const addition = await this.#performOperation(node, { f: 'add', key, value: key }, (call) =>
      adapter.write(call, key),
    );
    this.#finalWrites.push(addition);
  }

  /**
   * Either inserts a new key, or overwrites a key that this client has inserted before.
   *
   * @param pendingInserts The inserts that this node has acknowledged, and whose keys have not been updated yet.
   */
  async #insertOrUpdateKey(
    node: ServerNode,
    adapter: Adapter,
    pendingInserts: AdapterOperation[],
  ): Promise<void> {
    const { random } = this.#dependencies;

    let insertToUpdate: AdapterOperation | undefined;
    if (random() < UPDATE_PROBABILITY) {
      const index = Math.floor(random() * pendingInserts.length);
      insertToUpdate = pendingInserts.splice(index, 1)[0];
    }

    if (insertToUpdate === undefined) {
      const key = `key-${this.#generateId()}`;
      const value = `v${this.#generateId()}`;
      const insert = await this.#performOperation(node, { f: 'insert', key, value }, (call) =>
        adapter.write(call, value),
      );
      if (insert.outcome === 'ok') pendingInserts.push(insert);
      return;
    }

    // Some updates use compare-and-swap, because a store might persist plain writes but lose swaps.
    const { key, value: oldValue } = insertToUpdate;
    const compareAndSwap = random() < UPDATE_BY_CAS_PROBABILITY ? adapter.cas?.bind(adapter) : undefined;
    const update = await this.#performOperation(node, { f: 'update', key, value: key }, (call) =>
      compareAndSwap === undefined ? adapter.write(call, key) : compareAndSwap(call, oldValue ?? '', key),
    );
    this.#finalWrites.push(update);
  }

  /** Reads, writes or swaps a register. Every written value is unique, so a read shows which write it has seen. */
  async #sendRegisterOperation(node: ServerNode, adapter: Adapter, key: string): Promise<AdapterOperation> {
    const { random } = this.#dependencies;
    const recentValues = this.#recentValuesByRegister.get(key) ?? [];
    const randomChoice = random();
    // `recentValues` begins with the newest value, so its last entry is the most outdated.
    const expectedValue = random() < OUTDATED_CAS_PROBABILITY ? recentValues.at(-1) : recentValues.at(0);
    const value = `v${this.#generateId()}`;
    const compareAndSwap = adapter.cas?.bind(adapter);

    // After a fault, the register is read first, because a write would hide a value that the node has lost.
    const lastReadAt = this.#lastReadAtByNodeAndRegister.get(`${node.name} ${key}`) ?? 0;
    const lastFaultAt = this.#lastFaultAtByNode.get(node.name) ?? 0;
    const mustRead = lastReadAt < lastFaultAt;
    const canSwap = compareAndSwap !== undefined && expectedValue !== undefined;

    let operation: AdapterOperation;
    if (mustRead || randomChoice < READ_PROBABILITY) {
      operation = await this.#readRegister(node, adapter, key);
    } else if (canSwap && randomChoice < READ_PROBABILITY + CAS_PROBABILITY) {
      operation = await this.#performOperation(node, { f: 'cas', key, from: expectedValue, value }, (call) =>
        compareAndSwap(call, expectedValue, value),
      );
    } else {
      operation = await this.#performOperation(node, { f: 'write', key, value }, (call) =>
        adapter.write(call, value),
      );
    }

    this.#registerOperations.push(operation);
    if (operation.outcome === 'ok' && operation.value !== null) this.#rememberValue(key, operation.value);
    return operation;
  }

  #rememberValue(key: string, value: string): void {
    const earlierValues = this.#recentValuesByRegister.get(key) ?? [];
    const distinctValues = [...new Set([value, ...earlierValues])];
    this.#recentValuesByRegister.set(key, distinctValues.slice(0, MAX_RECENT_VALUES));
  }

  async #readRegister(
    node: ServerNode,
    adapter: Adapter,
    key: string,
    minTimeoutMs = 0,
  ): Promise<AdapterOperation> {
    const read = await this.#performOperation(
      node,
      { f: 'read', key, value: null },
      (call) => adapter.read(call),
      minTimeoutMs,
    );
    if (read.outcome === 'ok') this.#lastReadAtByNodeAndRegister.set(`${node.name} ${key}`, read.invokedAt);
    return read;
  }

  /** Either reads all balances, or transfers one unit from the common account to `account`. */
  #sendBankOperation(node: ServerNode, adapter: Adapter, account: string): Promise<AdapterOperation> {
    if (this.#dependencies.random() < READ_PROBABILITY) {
      return this.#performOperation(node, { f: 'balances', key: '', value: null }, async (call) =>
        adapter.balances?.(call),
      );
    }
    return this.#performOperation(node, { f: 'transfer', key: account, value: null }, async (call) =>
      adapter.transfer?.(call, COMMON_ACCOUNT, account),
    );
  }

  /**
   * Sends the health probe. Once faults have begun, the probe fails unless its class of status, such as `2xx`, also
   * occurred in a baseline.
   */
  #sendProbe(node: ServerNode): Promise<AdapterOperation> {
    return this.#performOperation(node, { f: 'probe', key: '', value: null }, async (call) => {
      const statusClass = (await this.#dependencies.sendProbe?.(call)) ?? null;
      const isBeforeFirstFault = this.#lastHealedAt === null;
      if (isBeforeFirstFault) return statusClass;

      const baselineProbes = [...this.#baselineByNode.values()].flat();
      const wasSeenBefore = baselineProbes.some(
        (probe) => probe.outcome === 'ok' && probe.value === statusClass,
      );
      if (wasSeenBefore) return statusClass;
      throw new Error(`the response has status ${statusClass}, unlike the responses before the first fault`);
    });
  }

  /** Calls `execute`, and records the operation's invocation and completion in the history. */
  async #performOperation(
    node: ServerNode,
    request: OperationRequest,
    execute: (call: AdapterCall) => Promise<unknown>,
    minTimeoutMs = 0,
  ): Promise<AdapterOperation> {
    const { history, secrets } = this.#dependencies;

    // The expected value of a compare-and-swap was read from the system, so it could contain a secret.
    const { f: kind, ...input } = request;
    const redactedInput = { ...input, from: this.#redactValue(input.from) };
    const { invokedAt, complete } = history.invoke({
      f: `adapter.${kind}`,
      value: redactedInput,
      node: node.name,
    });

    const result = await this.#callAdapter(node, request.key, execute, minTimeoutMs).then(
      (returnValue) => interpretReturnValue(request, returnValue),
      (error: unknown) => interpretError(request, error),
    );

    let endedAt: number;
    if (result.outcome === 'ok') {
      endedAt = complete(result.outcome, {
        value: this.#redactValue(result.value),
        balances: result.balances,
      });
    } else {
      const defaultReason = result.isMismatch ? MISMATCH_ERROR : 'refused';
      endedAt = complete(result.outcome, null, secrets.redact(result.reason ?? defaultReason));
    }

    const operation = { ...request, node: node.name, invokedAt, endedAt, ...result };
    this.#trackOperation(node, operation);
    return operation;
  }

  /** Updates the state that shows whether the nodes work, before the first fault and after the last fault. */
  #trackOperation(node: ServerNode, operation: AdapterOperation): void {
    const { f: kind, outcome, invokedAt, reason } = operation;

    const previousSuccessAt = this.#lastSuccessAtByKind.get(kind) ?? -1;
    const lastSuccessAt = outcome === 'ok' ? Math.max(previousSuccessAt, invokedAt) : previousSuccessAt;
    this.#lastSuccessAtByKind.set(kind, lastSuccessAt);

    if (reason !== undefined) this.#lastError = `${node.name}: ${reason}`;
    if (isSuccessfulWriteOrProbe(operation)) this.#lastWorkingNode = node;

    const isBeforeFirstFault = this.#lastHealedAt === null;
    if (isBeforeFirstFault && (kind === 'add' || kind === 'probe')) {
      const baseline = this.#baselineByNode.get(node.name) ?? [];
      this.#baselineByNode.set(node.name, [...baseline, operation].slice(-BASELINE_REQUEST_COUNT));
    }
  }

  /** Calls `execute` with the context of an adapter call. Rejects at the timeout, even if the adapter ignores it. */
  async #callAdapter<T>(
    node: ServerNode,
    key: string,
    execute: (call: AdapterCall) => Promise<T>,
    minTimeoutMs = 0,
  ): Promise<T> {
    const { target, variables } = this.#dependencies;
    const signal = AbortSignal.timeout(Math.max(minTimeoutMs, target.clients.timeout));
    const call = { node, key, variables: { ...variables, id: String(this.#generateId()) }, signal };
    return raceWithAbort(execute(call), signal);
  }

  /** Replaces a value that contains a secret with an alias. Equal values get equal aliases. */
  #redactValue<Absent extends null | undefined>(value: string | Absent): string | Absent {
    return value ? this.#dependencies.secrets.getAlias(value) : value;
  }

  #generateId(): number {
    this.#lastId += 1;
    return this.#lastId;
  }
}

/** Returns the value of each register, or null if any of the reads has failed. */
function toRegisterValues(reads: readonly AdapterOperation[]): Readback['registers'] {
  if (reads.some((read) => read.outcome !== 'ok')) return null;
  return Object.fromEntries(reads.map(({ key, value }) => [key, value?.slice(0, MAX_VALUE_LENGTH) ?? null]));
}

/**
 * Converts the value that an adapter's function has returned into a result. An adapter is third-party code, so a value
 * that violates its contract is treated like an error.
 */
function interpretReturnValue(request: OperationRequest, returnValue: unknown): OperationResult {
  const kind = request.f;
  if (kind === 'probe') return { outcome: 'ok', value: returnValue as string | null };

  if (returnValue === 'mismatch' && ['cas', 'update'].includes(kind))
    return { outcome: 'fail', isMismatch: true };
  if (!isRead(request) && typeof returnValue === 'boolean') return { outcome: returnValue ? 'ok' : 'fail' };

  if (kind === 'read' && (returnValue === null || typeof returnValue === 'string'))
    return { outcome: 'ok', value: returnValue?.slice(0, MAX_VALUE_LENGTH) ?? null };

  if (kind === 'balances') {
    const balances = Balances.safeParse(returnValue).data;
    if (balances !== undefined) return { outcome: 'ok', balances };
  }

  return {
    outcome: isRead(request) ? 'fail' : 'info',
    reason: `the adapter returned an invalid value of type ${typeof returnValue}`,
  };
}

/** After an error, a write may still have taken effect. Reads and probes change nothing, so they count as failed. */
function interpretError(request: OperationRequest, error: unknown): OperationResult {
  const isReadOnly = isRead(request) || request.f === 'probe';
  return { outcome: isReadOnly ? 'fail' : 'info', reason: getErrorMessage(error).slice(0, MAX_ERROR_LENGTH) };
}
