/**
 * Keeps non-members out of the cluster, by closing their connections and ignoring their messages.
 *
 * roster.ts supplies the rule that decides who may take part. If the cluster has an operator (the holder of a key that
 * admits members), the rule excludes every node that the operator has not admitted. Otherwise it excludes the nodes
 * that this node has revoked.
 *
 * A member that was just revoked stays connected for a short grace period, so that it can learn of its revocation.
 * Otherwise it would keep accepting writes from clients, and no other node would replicate them.
 */
import type { Input } from '../inputs-effects.ts';
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { NON_MEMBER_GRACE_MS } from './options.ts';

/** Reports that a link to a peer went up or down on one lung (one of the node's two transports, P2P or HTTP). */
type LinkInput = Extract<Input, { readonly type: 'link' }>;

/** Any input to the protocol core that concerns one peer. */
type PeerInput = Extract<Input, { readonly peer: NodeId }>;

export interface NonMembersDependencies {
  /** The current step of the protocol core, which provides the time and collects the effects. */
  readonly step: Step;
  /** The module that manages the links to peers. */
  readonly contact: {
    /** Lists the peers with which this node is in contact. */
    listPeerIds(): Iterable<NodeId>;
    /** Closes the peer's connections and forgets the peer. Returns whether the peer had an HTTP link. */
    expel(id: NodeId): boolean;
    handleLinkUp(link: LinkInput): void;
  };
  /** Returns false while this node is recovering a lost member list (sync/recovery.ts). */
  readonly hasMemberList: () => boolean;
  /** Makes sure that the core's periodic timer fires soon, so that another step runs even without other input. */
  readonly requestTick: () => void;
}

/** Disconnects and ignores the nodes that were revoked or never admitted. */
export class NonMembers {
  readonly #dependencies: NonMembersDependencies;
  /** The rule that decides whether a node may take part. While it is null, every node may. */
  #isAllowed: ((id: NodeId) => boolean) | null = null;
  /** The peers that the rule excludes, but that are still treated as members until the grace period ends. */
  readonly #peersInGracePeriod = new Set<NodeId>();
  /** When the non-members are disconnected, on the monotonic clock. Null if no disconnection is pending. */
  #disconnectAtMs: number | null = null;
  /**
   * The non-members whose URL is known. The HTTP transport reports the link to each node only once, so this class must
   * repeat that report if the node is admitted later.
   */
  readonly #nonMembersWithUrl = new Set<NodeId>();

  constructor(dependencies: NonMembersDependencies) {
    this.#dependencies = dependencies;
  }

  /** Returns whether the rule excludes the node, and the node is not in a grace period. */
  has(id: NodeId): boolean {
    if (this.#isAllowed === null) return false;
    return !this.#isAllowed(id) && !this.#peersInGracePeriod.has(id);
  }

  /** Whether `setRule` has been called. Until then, no node is excluded. */
  get hasRule(): boolean {
    return this.#isAllowed !== null;
  }

  /** Replaces the rule that decides who may take part, and schedules the disconnection of the excluded peers. */
  setRule(isAllowed: (id: NodeId) => boolean): void {
    const { step, contact, requestTick, hasMemberList } = this.#dependencies;

    const previousGraceCount = this.#peersInGracePeriod.size;
    // A grace period is only for a fresh revocation. The first rule contains only old exclusions, and so do the rules
    // that arrive while this node is recovering its member list.
    const grantsGracePeriod = this.#isAllowed !== null && hasMemberList();
    if (grantsGracePeriod) {
      for (const id of contact.listPeerIds()) {
        const isNewlyExcluded = !this.has(id) && !isAllowed(id);
        if (isNewlyExcluded) this.#peersInGracePeriod.add(id);
      }
    }
    this.#isAllowed = isAllowed;

    // Only a newly excluded peer extends a running grace period. If every change of the member list did, a revoked
    // member could stay connected by causing such changes.
    const hasNewlyExcludedPeer = this.#peersInGracePeriod.size > previousGraceCount;
    if (this.#disconnectAtMs === null || hasNewlyExcludedPeer) {
      this.#disconnectAtMs = step.now + NON_MEMBER_GRACE_MS;
    }

    this.#restoreHttpLinks(isAllowed);
    requestTick();
  }

  /** Reports the HTTP links of former non-members that the rule now allows. */
  #restoreHttpLinks(isAllowed: (id: NodeId) => boolean): void {
    const { contact } = this.#dependencies;
    for (const peer of this.#nonMembersWithUrl) {
      if (!isAllowed(peer)) continue;
      this.#nonMembersWithUrl.delete(peer);
      contact.handleLinkUp({ type: 'link', peer, lung: 'http', state: 'up', reason: 'admitted' });
    }
  }

  /** Disconnects all non-members if the grace period has ended. Must be called once in every step. */
  disconnectIfDue(): void {
    const { step, contact, requestTick } = this.#dependencies;
    if (this.#disconnectAtMs === null) return;
    if (step.now < this.#disconnectAtMs) {
      requestTick();
      return;
    }

    this.#disconnectAtMs = null;
    this.#peersInGracePeriod.clear();
    for (const id of contact.listPeerIds()) {
      if (!this.has(id)) continue;
      const hadHttpLink = contact.expel(id);
      if (hadHttpLink) this.#nonMembersWithUrl.add(id);
    }
  }

  /** Handles an input from a non-member, which no other module receives. A request is refused with a response. */
  reject(input: PeerInput): void {
    if (input.type === 'link') {
      this.#rejectLink(input);
    } else if (input.type === 'request-received') {
      this.#dependencies.step.addEffect({
        type: 'send-response',
        exchange: input.exchange,
        message: { type: 'refused', reason: 'not_admitted' },
      });
    }
  }

  #rejectLink({ peer, lung, state }: LinkInput): void {
    // A P2P connection that was opened before the peer was excluded can still be reported as a new link afterwards. The
    // effect `reset` closes it.
    if (lung === 'p2p' && state === 'up') this.#dependencies.step.addEffect({ type: 'reset', peer, lung });

    if (lung === 'http') {
      if (state === 'up') this.#nonMembersWithUrl.add(peer);
      else this.#nonMembersWithUrl.delete(peer);
    }
  }
}
