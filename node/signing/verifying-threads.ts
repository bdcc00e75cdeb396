/**
 * Verifies members' signatures in threads of their own. One signature takes 60 µs, and a page of anti-entropy may hold
 * thousands of commits with one record each. Sending a signature to a thread costs 2 µs.
 *
 * Few signatures are verified in place, which is faster. So is everything while no thread is up. The threads start only
 * when there is more work than their start costs. The verdicts are the same everywhere: one function, one library.
 */
import type { Logger, Verifier } from '../ports.ts';
import { sharedBy } from '../protocol/state/log/commit.ts';
import {
  verifySigned,
  type Signed,
  type SignedRecord,
  type VerifiedRecord,
} from '../protocol/state/record.ts';
import { BatchThread } from './batch-thread.ts';
import { batchBytes, readVerdicts, writeBatch } from './signature-batch.ts';
import { VerifiedCommitCache, signaturesOf } from './signatures.ts';

/** How many threads there are, and when they are used. */
export interface VerifyingThreadsOptions {
  /** At least 1. More help only when processors are idle. */
  readonly threads: number;
  /**
   * Fewer signatures are verified in place. Default 16: a millisecond, like the round trip to a thread on a busy
   * machine.
   */
  readonly awayMin: number;
  /**
   * This many signatures in large batches within a second start the threads. Default 1024: 60 ms of work, which is less
   * than the start of a thread costs. Healing a short partition brings a few hundred.
   */
  readonly wakePerSecond: number;
}

export const VERIFYING_DEFAULTS: Omit<VerifyingThreadsOptions, 'threads'> = {
  awayMin: 16,
  wakePerSecond: 1_024,
};

/** The worker's path, whether it runs from the sources or from the bundle. */
const PROGRAM = new URL(
  import.meta.url.endsWith('.ts') ? './verifying-worker.ts' : './verifying-worker.mjs',
  import.meta.url,
);

export interface VerifyingThreadsModules {
  readonly logger: Logger;
  /** the program of the threads; default verifying-worker */
  readonly program?: URL;
}

type SignatureVerdict = VerifiedRecord | null;

/** The `Verifier` of a node. A call may block for 60 µs a signature, so the caller keeps its batches small. */
export class VerifyingThreads implements Verifier {
  readonly #options: VerifyingThreadsOptions;
  readonly #threads: readonly BatchThread[];
  readonly #genuine = new VerifiedCommitCache();
  /** signatures in large batches since this moment, monotonic ms */
  #recent = { since: -Infinity, signatures: 0 };
  #hasWoken = false;

  constructor({ logger, program = PROGRAM }: VerifyingThreadsModules, options: VerifyingThreadsOptions) {
    this.#options = options;
    this.#threads = Array.from({ length: options.threads }, () => new BatchThread({ logger, program }));
  }

  /** Why a thread died; null: none did. */
  get failure(): string | null {
    return this.#threads.find(({ failure }) => failure !== null)?.failure ?? null;
  }

  /** Whether the threads were told to start. */
  get hasWoken(): boolean {
    return this.#hasWoken;
  }

  verify(records: readonly SignedRecord[], told: (verdicts: readonly SignatureVerdict[]) => void): void {
    const { signed, of } = signaturesOf(records);
    const isGenuine = signed.map((one) => this.#genuine.has(one));
    const unknown = signed.filter((_one, at) => isGenuine[at] === false);
    this.#judge(unknown, (verdicts) => {
      const judged = verdicts.values();
      for (const [at, one] of signed.entries()) {
        if (isGenuine[at] === true) continue;
        isGenuine[at] = judged.next().value === true;
        if (isGenuine[at] && sharedBy(one) > 1) this.#genuine.add(one);
      }
      told(records.map((record, at) => (isGenuine[of[at] ?? -1] === true ? genuine(record) : null)));
    });
  }

  #judge(signed: readonly Signed[], told: (verdicts: readonly boolean[]) => void): void {
    if (signed.length < this.#options.awayMin) return told(signed.map(verifySigned));
    if (!this.#hasWoken && this.#isWorthThreads(signed.length)) this.#wake();
    const thread = this.#idlest();
    if (thread === null) return told(signed.map(verifySigned));
    const memory = thread.memoryOf(batchBytes(signed));
    writeBatch(memory, signed);
    thread.send(memory, (verified) =>
      told(verified === null ? signed.map(verifySigned) : readVerdicts(verified, signed)),
    );
  }

  #isWorthThreads(signatures: number): boolean {
    const now = performance.now();
    if (now - this.#recent.since > 1_000) this.#recent = { since: now, signatures: 0 };
    this.#recent.signatures += signatures;
    return this.#recent.signatures >= this.#options.wakePerSecond;
  }

  #wake(): void {
    this.#hasWoken = true;
    for (const thread of this.#threads) thread.wake();
  }

  /** The running thread with the fewest batches. */
  #idlest(): BatchThread | null {
    let idlest: BatchThread | null = null;
    for (const thread of this.#threads)
      if (thread.isUp && thread.away < (idlest?.away ?? Infinity)) idlest = thread;
    return idlest;
  }
}

/** A record whose signature was verified. */
function genuine(record: SignedRecord): VerifiedRecord {
  return record as VerifiedRecord;
}
