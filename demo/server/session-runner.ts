/**
 * Runs the sessions of the demo, one after another.
 *
 * A session is one run of the chaos lab on the demo's cluster. It starts a new payment ledger, on which simulated
 * payers make payments, while the visitors of the demo's page inject faults. When the session is closed, the ledger's
 * checkers evaluate the recorded history, and the results are stored in an evidence pack (a signed archive that a third
 * party can verify). The payers and the checkers are the same as in the project's resilience tests in gate/.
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
import { ScenarioSettings } from '../../gate/model/settings.ts';
import { startCpuSampling } from '../../gate/run/cpu-sampler.ts';
import { Pacer } from '../../gate/run/pacer.ts';
import { LEDGER_CHECKERS } from '../../gate/workloads/ledger/checkers.ts';
import { formatReceiptLines } from '../../gate/workloads/ledger/gateway.ts';
import { Payers } from '../../gate/workloads/ledger/payers.ts';
import { LATTICE } from '../../gate/plugin/target.ts';
import { computePayerSlowdown } from './load-limits.ts';

export interface Session {
  /** The part of the chaos lab that injects and heals faults. */
  readonly nemesis: Nemesis;
  readonly payers: Payers;
  /** The time at which the session was opened, as a value of `performance.now()`. */
  readonly openedAt: number;
}

export interface SessionResult {
  readonly results: Run['results'];
  readonly evidencePackPath: string;
}

export interface SessionListeners {
  /** Is called when the lab's run has begun, but before the ledger has started. */
  readonly onOpening: (runContext: RunContext) => void;
  /** Is called when the ledger is running and faults can be injected. */
  readonly onOpened: (session: Session) => void;
  /** Is called when the session has been audited, and before the next session begins. */
  readonly onClosed: (result: SessionResult) => void;
}

/**
 * The options of the nemesis. A visitor's click must take effect at once, so the nemesis does not probe the network
 * (`allowsProbes`), and does not wait for evidence that a fault has taken effect (`proofLimitMs`). If one fault cannot
 * be injected, the other faults stay active (`survivesFailures`).
 */
export const NEMESIS_OPTIONS = { allowsProbes: false, proofLimitMs: 0, survivesFailures: true };

/** The properties that the lab checks in a session. */
const CLAIMS = { ledger: true, 'optional-takeover': true } as const;
/** The checkers that apply to a session in addition to `LEDGER_CHECKERS`. */
const ADDITIONAL_CHECKER_NAMES = ['takeover', 'limits', 'stays-up'];

/** The scenario has no steps of its own, because the visitors inject the faults. */
const SCENARIO = defineScenario({
  name: 'control-room',
  description: 'visitors of the control room inject faults, while clients send payments to the ledger',
  claims: CLAIMS,
  exceptions: createCheckerExceptions(),
  planSteps: () => [],
});

export class SessionRunner {
  /** The open session, or null between two sessions. */
  current: Session | null = null;
  readonly #cluster: RealCluster;
  readonly #nodeDeaths: EventTarget;
  /** Resolves when the current session must close. */
  #closeRequest = Promise.withResolvers<void>();
  /** Resolves when the current session has been closed and evaluated. */
  #sessionResult = Promise.withResolvers<SessionResult>();

  /** @param nodeDeaths Dispatches a `died` event, with a `Death` as its detail, whenever a node exits unexpectedly. */
  constructor(cluster: RealCluster, nodeDeaths: EventTarget) {
    this.#cluster = cluster;
    this.#nodeDeaths = nodeDeaths;
  }

  /**
   * Opens a new session whenever the previous session has been closed, until the signal is aborted or `maxSessions`
   * sessions have run.
   *
   * @throws if a session cannot be opened.
   */
  async run(listeners: SessionListeners, signal: AbortSignal, maxSessions = Infinity): Promise<void> {
    const outputDirectory = isWritable('.') ? '.' : mkdtempSync(path.join(tmpdir(), 'aethel-room-'));

    for (let remainingCount = maxSessions; remainingCount > 0 && !signal.aborted; remainingCount -= 1) {
      this.#closeRequest = Promise.withResolvers();
      this.#sessionResult = Promise.withResolvers();

      const sessionRun = this.#runSession(outputDirectory, listeners, signal);

      // `close` returns this promise, which settles like `sessionRun`. `close` might never be called, so the empty
      // handler prevents an unhandled rejection.
      this.#sessionResult.resolve(sessionRun);
      this.#sessionResult.promise.catch(() => undefined);

      // An error of the session also ends this loop. After an abort, an error is expected and is ignored.
      await sessionRun.catch((error: unknown) => {
        if (!signal.aborted) throw error;
      });
    }
  }

  /** Closes the current session, and resolves with its result. The caller must have healed all faults. */
  close(): Promise<SessionResult> {
    this.current = null;
    this.#closeRequest.resolve();
    return this.#sessionResult.promise;
  }

  async #runSession(
    outputDirectory: string,
    listeners: SessionListeners,
    signal: AbortSignal,
  ): Promise<SessionResult> {
    const cluster = this.#cluster;
    // Aborting this controller removes the event listeners that the session has added.
    const cleanupController = new AbortController();
    // The lab calls back twice. It first starts the workload, which sets `payers`. It then calls `keepSessionOpen`,
    // which sets `genesisJson`.
    let payers: Payers | undefined;
    // The ledger's genesis file holds the public keys that verify its receipts. It is read once the ledger is running.
    let genesisJson = '';

    const openLedgerWorkload = (runContext: RunContext): WorkloadClients => {
      const stopCpuSampling = startCpuSampling(runContext, cluster, () => payers?.ledger.processes ?? []);
      // The browser shares the machine. At a fixed rate, the payers could overload it until a site seems to stall.
      const pacer = new Pacer(ScenarioSettings.parse({}).clients);
      runContext.history.addListener((op) => pacer.add(op));
      listeners.onOpening(runContext);
      return {
        start: async () => {
          const slowdown = computePayerSlowdown(cluster.nodes.length);
          payers = await Payers.start(runContext, { slowdown, pacer });
        },
        // After a complete run, the payers wind down in the normal way. After an early end, they only read the state
        // that they can still reach.
        readFinal: async (isRunComplete) => (isRunComplete ? payers?.finish() : payers?.readFinalState()),
        close: async () => {
          await Promise.all([payers?.close(), stopCpuSampling()]);
        },
      };
    };

    // The lab calls this function in place of a scenario's steps. The session stays open until the function returns.
    const keepSessionOpen = async (runContext: RunContext): Promise<void> => {
      if (payers === undefined) return;

      genesisJson = readFileSync(path.join(payers.ledger.directory, 'operator', 'genesis.json'), 'utf8');
      this.current = {
        nemesis: new Nemesis(runContext, [], NEMESIS_OPTIONS),
        payers,
        openedAt: performance.now(),
      };
      listeners.onOpened(this.current);
      await this.#closeRequest.promise;
    };

    const target = this.#createTarget(openLedgerWorkload, cleanupController.signal);
    signal.addEventListener('abort', () => this.#closeRequest.resolve(), {
      signal: cleanupController.signal,
    });
    const { results, directory: runDirectory } = await runAndReport({
      target,
      scenario: SCENARIO,
      backend: cluster.backend,
      nodes: cluster.nodes.length,
      rounds: 1,
      durationMs: null,
      seed: randomInt(2 ** 32),
      resultsDirectory: path.join(outputDirectory, 'chaos-results'),
      signal,
      reportProgress: () => undefined,
      runCustomSteps: ({ lab: runContext }) => keepSessionOpen(runContext),
    }).finally(() => cleanupController.abort());

    this.current = null;
    signal.throwIfAborted();
    const hasLedgerStarted = genesisJson !== '';
    if (!hasLedgerStarted) throw new Error(results.reasons.join('; '));

    writeFileSync(path.join(runDirectory, 'genesis.json'), genesisJson);
    const lostReceipts = payers?.drill?.lostReceipts ?? [];
    if (lostReceipts.length > 0)
      writeFileSync(path.join(runDirectory, 'lost-receipts.jsonl'), formatReceiptLines(lostReceipts));

    const evidencePackPath = `${runDirectory}.evidence.tar.gz`;
    await packEvidence({
      run: runDirectory,
      // `packEvidence` requires this option, but ignores it when `run` is a path.
      results: outputDirectory,
      key: path.join(outputDirectory, SIGNING_KEY_FILE),
      out: evidencePackPath,
    });

    const result = { results, evidencePackPath };
    listeners.onClosed(result);
    return result;
  }

  /**
   * Describes the system under test to the lab. Unlike the usual target, this target uses the demo's running cluster
   * instead of starting its own, and runs only the ledger's workload.
   */
  #createTarget(
    openLedgerWorkload: (runContext: RunContext) => WorkloadClients,
    cleanupSignal: AbortSignal,
  ): Target {
    // The usual summary needs the status polls of the workloads that do not run here.
    const usualTarget = { ...LATTICE };
    delete usualTarget.createSummarizer;
    return {
      ...usualTarget,
      workloads: LATTICE.workloads.map((workload) => ({
        ...workload,
        open: workload.name === 'ledger' ? openLedgerWorkload : () => null,
      })),
      open: async ({ onDeath }) => {
        const forwardDeath = (event: Event): void => onDeath((event as CustomEvent<Death>).detail);
        this.#nodeDeaths.addEventListener('died', forwardDeath, { signal: cleanupSignal });
        // The cluster outlives the session, so there is nothing to release.
        return { cluster: this.#cluster, images: [], release: () => undefined };
      },
    };
  }
}

/** Returns the checkers that do not apply to a session, each with the reason that the lab's report shows. */
function createCheckerExceptions(): Record<string, string> {
  const allCheckers = listCheckers(LATTICE, { claims: CLAIMS, exceptions: {} });
  const skippedCheckers = allCheckers.filter(
    (checker) => !LEDGER_CHECKERS.includes(checker) && !ADDITIONAL_CHECKER_NAMES.includes(checker.name),
  );
  return Object.fromEntries(
    skippedCheckers.map((checker) => [
      checker.name,
      "the control room runs only the ledger's clients, so this checker has nothing to check",
    ]),
  );
}

function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
