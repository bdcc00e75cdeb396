/**
 * Provides the operations for one execution of a script, which is a fixed sequence of requests (./scripts.ts). Such an
 * execution is called a session. A session has keys of its own, and all of its calls are recorded in the history of the
 * chaos run.
 *
 * Each operation first waits until its node is running, so an operation may come right after a restart. A session ends
 * at the first write with an unknown outcome, because that write may still take effect at any later time.
 */
import { waitForAll } from '../../../chaos/core/util/promises.ts';
import { toShuffled } from '../../../chaos/core/util/random.ts';
import type { Range } from '../../../client/index.ts';
import type { Member } from '../../run/member.ts';
import type { BatchOptions, UnsuccessfulOutcome, WriteOptions, AcknowledgedPut } from '../../run/recorder.ts';
import type { ClientDependencies } from '../../run/loops.ts';

/** This error ends a session early. The checkers still evaluate the calls that the session has made. */
export class ScriptAbandonedError extends Error {}

export interface ScriptSessionOptions {
  /** The prefix of the session's keys, which ends with a slash. */
  readonly prefix: string;
  /** Whether the session belongs to the warm-up before the first fault. Such a session skips all pauses. */
  readonly isWarmUp: boolean;
  /** This signal is aborted when the test clients stop. */
  readonly signal: AbortSignal;
}

/**
 * A session uses at most this many nodes. If a script writes one key on all of them at once, the store must keep one
 * conflicting value per node. The store limits the number of such values.
 */
const MAX_SESSION_MEMBERS = 5;
const NODE_STATE_POLL_INTERVAL_MS = 50;
/**
 * A pause is split into short waits, and checks the abort signal between them. In the simulator, the signal cannot
 * interrupt a single wait.
 */
const MAX_SINGLE_WAIT_MS = 250;

export class ScriptSession {
  readonly dependencies: ClientDependencies;
  readonly prefix: string;
  readonly signal: AbortSignal;
  readonly isWarmUp: boolean;
  /** A random selection of the nodes that were running when the session began, each with its client. */
  readonly members: readonly Member[];
  /** The member that receives most of a script's calls. */
  readonly mainMember: Member;
  /** A second member. It is the same as `mainMember` if only one node is running. */
  readonly otherMember: Member;

  /** @throws ScriptAbandonedError if no node is running. */
  constructor(dependencies: ClientDependencies, options: ScriptSessionOptions) {
    this.dependencies = dependencies;
    this.isWarmUp = options.isWarmUp;
    this.prefix = options.prefix;
    this.signal = options.signal;

    const runningMembers = dependencies.members.filter(({ node }) => node.state === 'running');
    this.members = toShuffled(runningMembers, dependencies.random).slice(0, MAX_SESSION_MEMBERS);

    const [firstMember, secondMember] = this.members;
    if (firstMember === undefined) throw new ScriptAbandonedError();
    this.mainMember = firstMember;
    this.otherMember = secondMember ?? firstMember;
  }

  /** Returns the full key for a name, by adding the session's prefix. */
  toKey(name = 'key'): string {
    return this.prefix + name;
  }

  /** Writes a value, and abandons the session if the write fails. */
  async put(member: Member, key: string, options?: WriteOptions): Promise<AcknowledgedPut> {
    const result = await this.tryPut(member, key, options);
    if (result === 'fail') throw new ScriptAbandonedError();
    return result;
  }

  /** Writes a value. Like the other writes below, this returns `fail` if the write certainly had no effect. */
  tryPut(member: Member, key: string, options?: WriteOptions): Promise<AcknowledgedPut | 'fail'> {
    return this.#write(member, () => this.dependencies.recorder.put(member, key, options));
  }

  delete(member: Member, key: string, options?: WriteOptions) {
    return this.#write(member, () => this.dependencies.recorder.delete(member, key, options));
  }

  batch(member: Member, keys: readonly string[], options?: BatchOptions) {
    return this.#write(member, () => this.dependencies.recorder.batch(member, keys, options));
  }

  /** @param possibleKeys All keys that may have been written under the prefix. */
  deletePrefix(member: Member, prefix: string, possibleKeys: readonly string[]) {
    return this.#write(member, () => this.dependencies.recorder.deletePrefix(member, prefix, possibleKeys));
  }

  get(member: Member, key: string) {
    return this.#read(member, () => this.dependencies.recorder.get(member, key));
  }

  /** @param possibleKeys All keys that may have been written in the range, in the order of the listing. */
  list(member: Member, range: Range, possibleKeys: readonly string[]) {
    return this.#read(member, () => this.dependencies.recorder.list(member, range, possibleKeys));
  }

  /** Reads a key together with a Merkle proof of the result. */
  prove(member: Member, key: string) {
    return this.#read(member, () => this.dependencies.recorder.prove(member, key));
  }

  /**
   * Waits, so that faults can occur between the steps of a script.
   *
   * @param durationMs The default is a random time of up to one second.
   */
  async pause(durationMs = 1_000 * this.dependencies.random()): Promise<void> {
    if (this.isWarmUp) return;

    let remainingMs = durationMs;
    while (remainingMs > 0 && !this.signal.aborted) {
      await this.dependencies.time.wait(Math.min(remainingMs, MAX_SINGLE_WAIT_MS), this.signal);
      remainingMs -= MAX_SINGLE_WAIT_MS;
    }
  }

  /**
   * Waits for concurrent operations. If an operation throws, this method still waits for the others before it throws.
   */
  async waitForAll<T>(operations: readonly Promise<T>[]): Promise<readonly T[]> {
    return waitForAll(operations);
  }

  /** @throws ScriptAbandonedError if the test clients are stopping, or if the node is down during the warm-up. */
  async waitUntilRunning({ node }: Member): Promise<void> {
    // No fault precedes the warm-up, so such a node has crashed, and may never run again.
    if (this.isWarmUp && node.state !== 'running') throw new ScriptAbandonedError();

    while (node.state !== 'running' && !this.signal.aborted) {
      await this.dependencies.time.wait(NODE_STATE_POLL_INTERVAL_MS, this.signal);
    }
    if (this.signal.aborted) throw new ScriptAbandonedError();
  }

  /** Performs a write. Abandons the session if the result is `info`, which means that the outcome is unknown. */
  async #write<T>(member: Member, performWrite: () => Promise<T | UnsuccessfulOutcome>): Promise<T | 'fail'> {
    await this.waitUntilRunning(member);
    const result = await performWrite();
    if (result === 'info') throw new ScriptAbandonedError();
    return result;
  }

  /** Performs a read, and abandons the session unless the read succeeds. */
  async #read<T>(member: Member, performRead: () => Promise<T | UnsuccessfulOutcome>): Promise<T> {
    await this.waitUntilRunning(member);
    const result = await performRead();
    if (result === 'info' || result === 'fail') throw new ScriptAbandonedError();
    return result;
  }
}
