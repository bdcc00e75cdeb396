/**
 * Decides on which links the proxies open TLS, and remembers what came of it. All copies of a project that a sweep
 * starts share one policy, so a client that refuses the lab's certificate is disturbed only once.
 */
import { z } from 'zod';
import { TLS_OBSTACLES } from './tls.ts';
import type { TlsReport } from './tls.ts';

/** The TLS connections from one service to one port of a service. */
export const TlsLink = z.strictObject({ from: z.string(), to: z.string(), port: z.int() });
export type TlsLink = z.infer<typeof TlsLink>;

/** With `project-failed`, no obstacle was seen, but the project did not work while the link was opened. */
export const TlsLinkState = TlsLink.extend({ state: z.enum(['opened', 'project-failed', ...TLS_OBSTACLES]) });
export type TlsLinkState = z.infer<typeof TlsLinkState>;

const REASONS: Readonly<Record<Exclude<TlsLinkState['state'], 'opened'>, string>> = {
  'server-wants-certificate': 'the server asks for a client certificate',
  'server-refused': "the server refuses the lab's handshake",
  'unknown-protocol': 'the lab does not know the protocol inside',
  'client-refused': "the client refuses the lab's certificate",
  'client-left': "the client closes the connection when it sees the lab's certificate",
  'client-has-certificate': 'the client uses a certificate of its own',
  'channel-binding': "the client ties its login to the server's certificate",
  'project-failed': 'the project did not work with the certificates of the lab',
};

export class TlsPolicy {
  readonly #statesByLink = new Map<string, TlsLinkState>();
  /**
   * - `learning`: No fault is active, so each link is tried, and any sign of a refusal counts.
   * - `trying`: Each link is tried, but faults may close connections.
   * - `settled`: Only the links that have worked are opened, and new links to a port at which all others have.
   */
  #phase: 'learning' | 'trying' | 'settled';
  /** Whether the current traffic differs from what it will be with the obstacles that are known now. */
  #isOutdated = false;
  #hasNewObstacle = false;
  #hasTriedLink = false;
  /** Selects the links that stay unopened in any case. */
  isExcluded = (_link: TlsLink): boolean => false;

  constructor(phase: 'learning' | 'trying') {
    this.#phase = phase;
  }

  get links(): readonly TlsLinkState[] {
    return [...this.#statesByLink.values()];
  }

  mayOpen(link: TlsLink): boolean {
    if (this.isExcluded(link)) return false;
    const state = this.#statesByLink.get(toKey(link))?.state;
    if (state !== undefined) return state === 'opened';
    if (this.#phase !== 'settled') return true;

    // A worker may call a provider only to repair what a fault has left.
    const otherLinks = this.links.filter(({ to, port }) => to === link.to && port === link.port);
    return otherLinks.length > 0 && otherLinks.every((other) => other.state === 'opened');
  }

  /** Decides about a TLS connection that a client is beginning. */
  shouldOpen(link: TlsLink): boolean {
    const isOpened = this.mayOpen(link);
    this.#hasTriedLink ||= isOpened;
    return isOpened;
  }

  /** @returns Whether the report shows an obstacle. */
  record(link: TlsLink, { outcome, isConnectionBroken }: TlsReport): boolean {
    const state = this.#statesByLink.get(toKey(link))?.state;
    // Under faults, a client that is known to accept the certificate has other reasons to leave, or to send nonsense.
    const isDoubtful = outcome === 'client-left' || outcome === 'unknown-protocol';
    if (isDoubtful && state === 'opened' && this.#phase !== 'learning') return false;

    if (state === undefined || state === 'opened')
      this.#statesByLink.set(toKey(link), { ...link, state: outcome });
    const wasKnown = state !== undefined && state !== 'opened';
    const wasOpened = outcome === 'opened' ? wasKnown : state === 'opened' || outcome === 'unknown-protocol';
    this.#isOutdated ||= isConnectionBroken || wasOpened;
    this.#hasNewObstacle ||= outcome !== 'opened' && !wasKnown;
    return outcome !== 'opened';
  }

  /**
   * Draws the conclusion from a run without faults. If opening TLS may have changed that run, the policy opens less
   * from now on, and the run must be repeated on a new project. Otherwise the policy is settled.
   *
   * @returns Whether the run must be repeated.
   */
  concludeRun({ hasPassed }: { readonly hasPassed: boolean }): boolean {
    if (this.#phase === 'settled') return false;
    const isOutdated = this.#isOutdated;
    const hasNewObstacle = this.#hasNewObstacle;
    const hasTriedLink = this.#hasTriedLink;
    this.#isOutdated = false;
    this.#hasNewObstacle = false;
    this.#hasTriedLink = false;

    if (hasNewObstacle && (isOutdated || !hasPassed)) return true;
    this.#phase = 'settled';
    if (hasPassed || (!hasTriedLink && this.#statesByLink.size === 0)) return false;

    // A client may also check the certificate later, or in a way that the proxy cannot see.
    for (const [key, link] of this.#statesByLink) {
      if (link.state === 'opened') this.#statesByLink.set(key, { ...link, state: 'project-failed' });
    }
    return true;
  }

  /** Continues with the links of an earlier policy, as a settled one. */
  restore(links: readonly TlsLinkState[]): void {
    for (const link of links) this.#statesByLink.set(toKey(link), link);
    this.#phase = 'settled';
  }
}

/** Describes each link that stays encrypted, such as `the traffic inside TLS on [api → db], because …`. */
export function describeUnopenedLinks(links: readonly TlsLinkState[]): readonly string[] {
  const texts = links.flatMap(({ from, to, state }) =>
    state === 'opened' ? [] : `the traffic inside TLS on [${from} → ${to}], because ${REASONS[state]}`,
  );
  return [...new Set(texts)];
}

function toKey({ from, to, port }: TlsLink): string {
  return `${from} ${to} ${port}`;
}
