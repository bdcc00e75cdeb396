/**
 * The room's sessions. Each is a run of the lab on the demo's cluster: the gate's payers use a new ledger, and visitors
 * inject the faults. When it is closed, the gate's checkers judge it, and it becomes an evidence pack.
 */
import { randomInt } from 'node:crypto';
import { accessSync, constants, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import {
  listCheckers,
  SIGNING_KEY_FILE,
  Nemesis,
  packEvidence,
  runAndReport,
  defineScenario,
} from 'aethel-chaos/plugin';
import type { WorkloadClients, Death, RunContext, Run, Target } from 'aethel-chaos/plugin';
import type { RealCluster } from '../../gate/cluster/open.ts';
import { sampleCpu } from '../../gate/cpu-sampler.ts';
import { LEDGER_CHECKERS } from '../../gate/ledger/checkers.ts';
import { Payers } from '../../gate/ledger/payers.ts';
import { LATTICE } from '../../gate/target.ts';
import { slowdownOf } from './pace.ts';

export interface Session {
  readonly nemesis: Nemesis;
  readonly payers: Payers;
  readonly openedAt: number;
}

export interface Closed {
  readonly results: Run['results'];
  /** a file */
  readonly pack: string;
}

export interface SessionListeners {
  /** Its ledger has not started yet. */
  readonly opening: (lab: RunContext) => void;
  readonly opened: (session: Session) => void;
}

/** A click must not wait for probes, nor for a proof that may come later. */
export const NEMESIS_OPTIONS = { probes: false, proofLimitMs: 0, survivesFailures: true };

const CLAIMS = { ledger: true } as const;
const SCENARIO = defineScenario({
  name: 'control-room',
  says: "visitors of the control room inject faults, under the ledger's payers",
  claims: CLAIMS,
  exceptions: Object.fromEntries(
    listCheckers(LATTICE, { claims: CLAIMS, exceptions: {} })
      .filter((one) => !LEDGER_CHECKERS.includes(one) && !['limits', 'stays-up'].includes(one.name))
      .map(({ name }) => [name, "the control room has only the ledger's clients"]),
  ),
  steps: () => [],
});

export class Sessions {
  /** null: between two */
  current: Session | null = null;
  last: Closed | null = null;
  readonly #cluster: RealCluster;
  readonly #deaths: EventTarget;
  #closing = Promise.withResolvers<void>();
  #closed = Promise.withResolvers<Closed>();

  /** @param deaths dispatches `died` with a Death as its detail, for each node that ends by itself */
  constructor(cluster: RealCluster, deaths: EventTarget) {
    [this.#cluster, this.#deaths] = [cluster, deaths];
  }

  /** Opens one after the other until the signal. @param count how many at most. @throws if one cannot be opened */
  async run(listeners: SessionListeners, signal: AbortSignal, count = Infinity): Promise<void> {
    const home = isWritable('.') ? '.' : mkdtempSync(path.join(tmpdir(), 'aethel-room-'));
    for (let left = count; left > 0 && !signal.aborted; left -= 1) {
      [this.#closing, this.#closed] = [Promise.withResolvers(), Promise.withResolvers()];
      const closed = this.#play(home, listeners, signal);
      this.#closed.resolve(closed);
      this.#closed.promise.catch(() => undefined);
      await closed.catch((error: unknown) => signal.aborted || Promise.reject(error));
    }
  }

  /** Call it while no fault is in force. */
  close(): Promise<Closed> {
    this.current = null;
    this.#closing.resolve();
    return this.#closed.promise;
  }

  async #play(home: string, listeners: SessionListeners, signal: AbortSignal): Promise<Closed> {
    const cluster = this.#cluster;
    const ended = new AbortController();
    let [payers, genesis]: [Payers | undefined, string] = [undefined, ''];
    const open = (lab: RunContext): WorkloadClients => {
      const stopSampling = sampleCpu(lab, cluster, () => payers?.ledger.processes ?? []);
      listeners.opening(lab);
      return {
        start: async () =>
          void (payers = await Payers.start(lab, { slowdown: slowdownOf(cluster.nodes.length) })),
        readFinal: async (isWhole) => (isWhole ? payers?.finish() : payers?.readLast()),
        close: async () => void (await Promise.all([payers?.close(), stopSampling()])),
      };
    };
    const target: Target = {
      ...LATTICE,
      workloads: LATTICE.workloads.map((one) => ({
        ...one,
        open: one.name === 'ledger' ? open : () => null,
      })),
      open: async ({ onDeath: died }) => {
        const forward = (event: Event): void => died((event as CustomEvent<Death>).detail);
        this.#deaths.addEventListener('died', forward, { signal: ended.signal });
        return { cluster, images: [], release: () => undefined };
      },
    };
    signal.addEventListener('abort', () => this.#closing.resolve(), { signal: ended.signal });
    const { results, directory } = await runAndReport({
      target,
      scenario: SCENARIO,
      backend: cluster.backend,
      nodes: cluster.nodes.length,
      rounds: 1,
      durationMs: null,
      seed: randomInt(2 ** 32),
      resultsIn: path.join(home, 'chaos-results'),
      signal,
      progress: () => undefined,
      act: async ({ lab }) => {
        if (payers === undefined) return;
        genesis = readFileSync(path.join(payers.ledger.directory, 'operator', 'genesis.json'), 'utf8');
        this.current = {
          nemesis: new Nemesis(lab, [], NEMESIS_OPTIONS),
          payers,
          openedAt: performance.now(),
        };
        listeners.opened(this.current);
        await this.#closing.promise;
      },
    }).finally(() => ended.abort());
    this.current = null;
    signal.throwIfAborted();
    if (genesis === '') throw new Error(results.reasons.join('; '));
    // It has the public keys that check the receipts.
    writeFileSync(path.join(directory, 'genesis.json'), genesis);
    const pack = `${directory}.evidence.tar.gz`;
    await packEvidence({ run: directory, results: home, key: path.join(home, SIGNING_KEY_FILE), out: pack });
    return (this.last = { results, pack });
  }
}

function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
