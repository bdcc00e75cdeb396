/**
 * Logs the configured peer addresses that do not respond, so that an operator notices a misspelt host name or a node
 * that has moved. An address is logged once after it has failed for 15 s, and once more when it responds again. Both of
 * the node's transports, libp2p and HTTP, use this class.
 */
import type { Clock, Logger } from '../ports.ts';

/** Nodes that are started together come up within this time, so a normal start causes no warning. */
const WARN_AFTER_MS = 15_000;

interface UnreachableLogDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A period in which every attempt to reach an address has failed. */
interface Outage {
  /** The monotonic time of the first failure. */
  readonly startedAtMs: number;
  isLogged: boolean;
}

/**
 * Tracks failing addresses. Callers must report only addresses from the configuration, because this class does not
 * limit how many addresses it keeps in memory.
 */
export class UnreachableAddressLog {
  readonly #dependencies: UnreachableLogDependencies;
  /** The name of the component, which is printed in front of each log message. */
  readonly #logTag: string;
  readonly #outagesByAddress = new Map<string, Outage>();

  constructor(dependencies: UnreachableLogDependencies, logTag: string) {
    this.#dependencies = dependencies;
    this.#logTag = logTag;
  }

  recordFailure(address: string, reason: string): void {
    const nowMs = this.#dependencies.clock.getMonotonicMs();
    const outage = this.#outagesByAddress.get(address);
    if (outage === undefined) {
      this.#outagesByAddress.set(address, { startedAtMs: nowMs, isLogged: false });
      return;
    }

    const isWarningDue = !outage.isLogged && nowMs - outage.startedAtMs >= WARN_AFTER_MS;
    if (!isWarningDue) return;

    outage.isLogged = true;
    const fields = { tag: this.#logTag, address, reason };
    this.#dependencies.logger.warn(
      'no response from a configured peer address; check the address, the firewall, and that the peer is running',
      fields,
    );
  }

  recordSuccess(address: string): void {
    const outage = this.#outagesByAddress.get(address);
    this.#outagesByAddress.delete(address);

    if (outage?.isLogged === true) {
      this.#dependencies.logger.info('a configured peer address responds again', {
        tag: this.#logTag,
        address,
      });
    }
  }
}
