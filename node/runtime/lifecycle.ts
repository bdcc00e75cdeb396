/**
 * Starts and stops the parts of a node in the right order. app/node-assembly.ts creates the parts.
 *
 * At the start, the HTTP server serves clients first. Then the two lungs start, which are the transports to the other
 * cluster members: first HTTP, then P2P. The P2P lung has a limited time to start, and if it fails, the node runs
 * without it.
 *
 * A stop ends the writes first. Every write that the node has acknowledged is on disk when the stop completes.
 */
import { getErrorMessage } from '../errors.ts';
import type { Logger, Lung, Storage } from '../ports.ts';
import type { LungName } from '../protocol/events.ts';
import type { StartConditions } from '../protocol/inputs-effects.ts';
import type { ConfirmedWrites } from './confirmed-writes.ts';
import type { DnsDiscovery } from './dns-discovery.ts';
import type { Driver } from './driver.ts';
import type { Intake } from './intake.ts';

/** The longest wait until a majority has this node's writes. The members usually take a few ms. */
const HANDOVER_TIMEOUT_MS = 1_000;
/** The last flush to disk gets at least this long, even if the stop has already used up its time limit. */
const MIN_FINAL_FLUSH_MS = 500;

/** The node's HTTP server, which is already listening when the lifecycle starts. */
interface ListeningServer {
  /** Starts to route requests to this node, and returns the server's port. */
  serve(): number;
  /** Waits up to `timeoutMs` until clients have stopped sending writes. */
  waitUntilDrained(timeoutMs: number): Promise<void>;
  close(): Promise<void>;
}

/** The parts that are started and stopped, and what the node found in its state directory (`StartConditions`). */
export interface LifecycleDependencies extends StartConditions {
  /** Runs the protocol core: it passes inputs to the core, and performs the actions that the core requests. */
  readonly driver: Driver;
  /** Turns the messages that arrive on the lungs into inputs of the core. */
  readonly intake: Intake;
  readonly storage: Storage;
  readonly server: ListeningServer;
  readonly http: Lung;
  /** The P2P lung, or null if P2P is disabled. */
  readonly p2p: Lung | null;
  /** The lookups of members' addresses. They start by themselves when a link comes up, and only need to be stopped. */
  readonly lookups: readonly { readonly stop: () => void }[];
  /** Remembers across restarts which of this node's writes a majority has. */
  readonly confirmedWrites: ConfirmedWrites;
  /** The periodic checks of the state directory, the secret files, the members' addresses and the node's health. */
  readonly monitors: readonly { start(): void; stop(): void }[];
  /** The discovery of members by DNS, or null if no DNS name is configured. */
  readonly discovery: DnsDiscovery | null;
  readonly logger: Logger;
}

/** The details that are logged at the start, and the time limit of a stop. */
export interface LifecycleOptions {
  readonly peerId: string;
  /** The number of HTTP peers in the configuration. */
  readonly httpPeerCount: number;
  /** The DNS name by which members are discovered, or null if there is none. */
  readonly discoveryName: string | null;
  /**
   * How long a stop waits in total for other members, for clients that still write, and for the disk. The default is
   * 2000 ms, because the node promises to stop within five seconds.
   */
  readonly drainMs: number;
}

/** Starts and stops the parts of a node in order. */
export class Lifecycle {
  readonly #dependencies: LifecycleDependencies;
  readonly #options: LifecycleOptions;
  #p2pError: string | null = null;
  /** The promise of the stop, or null if no stop has begun. */
  #stopPromise: Promise<void> | null = null;

  constructor(dependencies: LifecycleDependencies, options: LifecycleOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** The code of the error that keeps P2P down, such as `p2p_start_timeout`. Null if P2P is up or disabled. */
  get p2pError(): string | null {
    return this.#p2pError;
  }

  /** Starts the node. Resolves when the HTTP lung has started, and the P2P lung has started or failed. */
  async start(): Promise<void> {
    const { intake, server, http, p2p, discovery, monitors } = this.#dependencies;
    const { peerId, httpPeerCount, discoveryName } = this.#options;

    this.#startCore();
    for (const monitor of monitors) monitor.start();

    const port = server.serve();
    this.#logInfo('STARTUP', `HTTP serving on port ${port}`);
    this.#logInfo('STARTUP', `peer_id: ${peerId}`);

    await http.start(intake.createSink('http'));
    this.#reportLungState('http', 'up', 'started');
    this.#logInfo('HTTP_SYNC', 'Heartbeat activated (secondary lung)');
    this.#logInfo('HTTP_SYNC', `Monitoring ${httpPeerCount} peer node(s)`);

    discovery?.start();
    if (discoveryName !== null) this.#logInfo('STARTUP', `Discovering members by DNS name ${discoveryName}`);

    if (p2p === null) this.#logInfo('STARTUP', 'P2P disabled by configuration');
    else await this.#startP2p(p2p);

    const isP2pUp = p2p !== null && this.#p2pError === null;
    const syncKind = isP2pUp ? 'Hybrid' : 'HTTP';
    this.#logInfo('STARTUP', `LATTICE READY - ${syncKind} Sync Active`);
  }

  /** Handles the result of a repeated attempt to start the P2P lung. `error` is null if the attempt succeeded. */
  handleP2pRestart(error: Error | null): void {
    if (this.#stopPromise !== null) return;

    if (error === null) {
      this.#handleP2pStarted();
      return;
    }
    this.#dependencies.logger.debug('P2P still fails to start', {
      tag: 'LATTICE_P2P',
      reason: getP2pErrorCode(error),
    });
  }

  /** Stops the node, and resolves when no part of it is running. Repeated calls return the same promise. */
  stop(): Promise<void> {
    this.#stopPromise ??= this.#stopAllParts();
    return this.#stopPromise;
  }

  #startCore(): void {
    // The core receives the `StartConditions`, which describe what the node found in its state directory.
    const { driver, loss, isJoining = false, recovery = null, savedCertificates = [] } = this.#dependencies;
    const confirmedSequence = this.#dependencies.confirmedWrites.start();
    driver.dispatch({ type: 'start', loss, isJoining, recovery, savedCertificates, confirmedSequence });
  }

  async #stopAllParts(): Promise<void> {
    const { driver, server, http, p2p, lookups, discovery, storage, monitors, confirmedWrites } =
      this.#dependencies;
    this.#logInfo('STARTUP', 'Stopping');
    discovery?.stop();
    for (const lookup of lookups) lookup.stop();
    for (const monitor of monitors) monitor.stop();

    const deadlineMs = performance.now() + this.#options.drainMs;
    await Promise.all([
      driver.finishWrites(HANDOVER_TIMEOUT_MS),
      confirmedWrites.waitForMajority(HANDOVER_TIMEOUT_MS),
    ]);

    // The driver stops only after the server has drained, so that it sends heartbeats until then. The members would
    // otherwise conclude that the open links are losing their packets.
    await server.waitUntilDrained(deadlineMs - performance.now());
    const finalFlushMs = Math.max(MIN_FINAL_FLUSH_MS, deadlineMs - performance.now());
    await Promise.all([driver.stop(finalFlushMs), confirmedWrites.stop()]);

    await Promise.allSettled([server.close(), http.stop(), p2p?.stop()]);
    await storage.close();
    this.#logInfo('STARTUP', 'Stopped');
  }

  async #startP2p(p2p: Lung): Promise<void> {
    try {
      await p2p.start(this.#dependencies.intake.createSink('p2p'));
    } catch (error) {
      if (this.#stopPromise !== null) return;

      // mutation point: p2p-failed
      this.#p2pError = getP2pErrorCode(error);
      this.#dependencies.logger.warn(`P2P failed to start: ${this.#p2pError}`, {
        tag: 'STARTUP',
        error: getErrorMessage(error),
      });
      this.#logInfo('STARTUP', 'the node replicates over HTTP instead, and retries P2P in the background');
      this.#reportLungState('p2p', 'down', this.#p2pError);
      return;
    }
    this.#handleP2pStarted();
  }

  #handleP2pStarted(): void {
    this.#p2pError = null;
    this.#reportLungState('p2p', 'up', 'started');
    this.#logInfo('STARTUP', 'P2P started successfully');
  }

  /** Reports to the protocol core that a lung is up or down. */
  #reportLungState(lung: LungName, state: 'up' | 'down', reason: string): void {
    this.#dependencies.driver.dispatch({ type: 'lung', lung, state, reason });
  }

  #logInfo(tag: string, message: string): void {
    this.#dependencies.logger.info(message, { tag });
  }
}

function getP2pErrorCode(error: unknown): string {
  if (error instanceof Error && 'code' in error && typeof error.code === 'string') return error.code;
  return 'p2p_start_failed';
}
