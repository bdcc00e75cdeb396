/**
 * The order in which a node starts and stops. HTTP serves first, then the HTTP lung starts, then the P2P lung, for a
 * limited time; if that fails the node is up without it. A stop ends writes first, and everything acknowledged is
 * durable.
 */
import { messageOf } from '../errors.ts';
import type { Logger, Lung, Storage } from '../ports.ts';
import type { LungName } from '../protocol/events.ts';
import type { StartConditions } from '../protocol/inputs-effects.ts';
import type { Discovery } from './discovery.ts';
import type { Driver } from './driver.ts';
import type { Intake } from './intake.ts';

/** Longest wait until the others have heard that this node stops, ms. Usually a few ms. */
const STOP_ACKS_MS = 1_000;
/** Longest wait for the acknowledgements of running writes, ms. It runs beside the wait above. */
const WRITES_ANSWERED_MS = STOP_ACKS_MS;
/** Minimum time for the last flush, ms, even if members and clients used up `drainMs`. A flush takes a few ms. */
const DRAIN_MS_MIN = 500;

/** The parts that are started and stopped. */
export interface LifecycleModules extends StartConditions {
  readonly driver: Driver;
  readonly intake: Intake;
  readonly storage: Storage;
  /** It listens already. `serve` connects it to this node and returns the port. */
  readonly server: { serve(): number; awaitDrained(limitMs: number): Promise<void>; close(): Promise<void> };
  readonly http: Lung;
  /** null where P2P is disabled */
  readonly p2p: Lung | null;
  readonly lookups: readonly { readonly stop: () => void }[];
  /** members that would answer now, this node included */
  readonly reachable: () => number;
  /** poll the state directory, the files with secrets, the members' addresses and the node's conditions */
  readonly watches: readonly { start(): void; stop(): void }[];
  readonly discovery: Discovery | null;
  readonly logger: Logger;
}

/** What the start logs, and how long a stop may take. */
export interface LifecycleOptions {
  readonly peerId: string;
  /** HTTP peers by configuration */
  readonly httpPeers: number;
  readonly discoveryName: string | null;
  /**
   * How long a stop waits for other members, flushes, their effects and clients that still write, in ms. Default 2000,
   * within the five seconds of the contract.
   */
  readonly drainMs: number;
}

/** Starts and stops the parts of a node in order. */
export class Lifecycle {
  readonly #modules: LifecycleModules;
  readonly #options: LifecycleOptions;
  #p2pError: string | null = null;
  #stopping: Promise<void> | null = null;

  constructor(modules: LifecycleModules, options: LifecycleOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** Why P2P is not up, as a code (`p2p_start_timeout`, …); null when it is, or is disabled. */
  get p2pError(): string | null {
    return this.#p2pError;
  }

  /** Resolves when both lungs have started or failed. */
  async start(): Promise<void> {
    const {
      driver,
      intake,
      server,
      http,
      p2p,
      discovery,
      loss,
      isJoining = false,
      recovery = null,
      savedCertificates = [],
      watches,
    } = this.#modules;
    const { peerId, httpPeers, discoveryName } = this.#options;
    driver.dispatch({ type: 'start', loss, isJoining, recovery, savedCertificates });
    for (const watch of watches) watch.start();
    this.#say('STARTUP', `HTTP serving on port ${server.serve()}`);
    this.#say('STARTUP', `peer_id: ${peerId}`);
    await http.start(intake.sinkOf('http'));
    this.#lung('http', 'up', 'started');
    this.#say('HTTP_SYNC', 'Heartbeat activated (secondary lung)');
    this.#say('HTTP_SYNC', `Monitoring ${httpPeers} peer node(s)`);
    discovery?.start();
    if (discoveryName !== null) this.#say('STARTUP', `Discovering members by DNS name ${discoveryName}`);
    if (p2p === null) this.#say('STARTUP', 'P2P disabled by configuration');
    else await this.#startP2p(p2p);
    const carries = p2p !== null && this.#p2pError === null ? 'Hybrid' : 'HTTP';
    this.#say('STARTUP', `LATTICE READY - ${carries} Sync Active`);
  }

  /** A later attempt to start the P2P lung ended. */
  p2pRestarted(error: Error | null): void {
    if (this.#stopping !== null) return;
    if (error === null) this.#p2pUp();
    else
      this.#modules.logger.debug('P2P still fails to start', { tag: 'LATTICE_P2P', reason: codeOf(error) });
  }

  /** Idempotent. Resolves when nothing of the node is left running. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    const { driver, server, http, p2p, lookups, discovery, storage, watches } = this.#modules;
    this.#say('STARTUP', 'Stopping');
    discovery?.stop();
    for (const each of lookups) each.stop();
    for (const watch of watches) watch.stop();
    const endsAt = performance.now() + this.#options.drainMs;
    // In this order, because telling the members is the last write.
    await Promise.all([this.#rest(), driver.finishWrites(WRITES_ANSWERED_MS)]);
    // Heartbeats go on meanwhile, or the members would take the open links for a black hole.
    await server.awaitDrained(endsAt - performance.now());
    await driver.stop(Math.max(DRAIN_MS_MIN, endsAt - performance.now()));
    await Promise.allSettled([server.close(), http.stop(), p2p?.stop()]);
    await storage.close();
    this.#say('STARTUP', 'Stopped');
  }

  /**
   * Tells every reachable member that this node stops on purpose. Telling just one is not enough: that member may be
   * stopping too. A node that reaches nobody skips this.
   */
  async #rest(): Promise<void> {
    const { driver, logger, reachable } = this.#modules;
    const need = reachable();
    if (need < 2) return;
    try {
      const answer = await driver.announceShutdown('stopped', { need, timeoutMs: STOP_ACKS_MS });
      logger.debug('said that this node stops', { tag: 'STARTUP', heard: answer.ok });
    } catch (error) {
      logger.debug('stopping without notifying the members', { tag: 'STARTUP', reason: String(error) });
    }
  }

  async #startP2p(p2p: Lung): Promise<void> {
    try {
      await p2p.start(this.#modules.intake.sinkOf('p2p'));
    } catch (error) {
      if (this.#stopping !== null) return;
      // mutation point: p2p-failed
      this.#p2pError = codeOf(error);
      this.#modules.logger.warn(`P2P failed to start: ${this.#p2pError}`, {
        tag: 'STARTUP',
        error: messageOf(error),
      });
      this.#say('STARTUP', 'HTTP carries the data; the node retries P2P in the background');
      this.#lung('p2p', 'down', this.#p2pError);
      return;
    }
    this.#p2pUp();
  }

  #p2pUp(): void {
    this.#p2pError = null;
    this.#lung('p2p', 'up', 'started');
    this.#say('STARTUP', 'P2P started successfully');
  }

  #lung(lung: LungName, state: 'up' | 'down', reason: string): void {
    this.#modules.driver.dispatch({ type: 'lung', lung, state, reason });
  }

  #say(tag: string, line: string): void {
    this.#modules.logger.info(line, { tag });
  }
}

function codeOf(error: unknown): string {
  if (error instanceof Error && 'code' in error && typeof error.code === 'string') return error.code;
  return 'p2p_start_failed';
}
