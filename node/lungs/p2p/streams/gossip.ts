/**
 * Broadcasts new records to the members of the cluster through gossipsub, libp2p's publish/subscribe protocol, and
 * carries the members' acknowledgements back to the author.
 *
 * The other main files of this folder are heartbeats.ts and exchanges.ts.
 *
 * This folder implements the messages that peers send over their P2P connections. Read this file first.
 */
import type { Logger } from '../../../ports.ts';
import { isNodeId, type NodeId } from '../../../protocol/ids.ts';
import { Acknowledgements, type AcknowledgementsDependencies } from './acknowledgements.ts';
import { summarizeError } from '../libp2p/errors.ts';
import {
  forwardToPeers,
  forwardToMesh,
  getMeshPeers,
  type ReceivedGossipMessage,
} from '../internals/gossipsub.ts';
import { isRecipient, extractGossipPayload, prependRecipients } from './recipients.ts';

export interface GossipDependencies extends AcknowledgementsDependencies {
  readonly logger: Logger;
  /**
   * Called for each gossip message that arrives.
   *
   * @param peer the member that delivered the message, which is not necessarily its author
   */
  readonly onMessage: (peer: NodeId, bytes: Uint8Array) => void;
  /**
   * Called after a message was published.
   *
   * @param totalBytes the size of the message multiplied by the number of its recipients
   */
  readonly onSent: (totalBytes: number) => void;
  /** Returns whether this node connects to only a subset of the members, as it does in a large cluster. */
  readonly hasBoundedView: () => boolean;
  /**
   * Returns false while this node does not know which members it can trust, and so must not forward their messages. If
   * this function is omitted, forwarding is always allowed.
   */
  readonly canForward?: () => boolean;
}

/** Publishes, receives and forwards batches of records. Create the instance before libp2p starts. */
export class Gossip {
  readonly #dependencies: GossipDependencies;
  readonly #topic: string;
  readonly #acknowledgements: Acknowledgements;
  /** The *lazy* peers, which receive gossip from other nodes, so that this node need not forward any to them. */
  readonly #lazyPeers = new Set<NodeId>();

  constructor(
    dependencies: GossipDependencies,
    options: { readonly topic: string; readonly streamTimeoutMs: number },
  ) {
    const { topic } = options;
    this.#dependencies = dependencies;
    this.#topic = topic;
    this.#acknowledgements = new Acknowledgements(dependencies, options);

    // `stack` is this node's libp2p instance.
    const { stack, onMessage } = dependencies;
    stack.services.gossip.addEventListener('gossipsub:message', (event) => {
      const { propagationSource, msg: message, msgId: messageId } = event.detail;
      const peer = propagationSource.toString();
      const payload = extractGossipPayload(message.data);
      if (message.topic !== topic || !isNodeId(peer) || payload === null) return;

      this.#forwardIfNeeded({ topic, id: messageId, from: peer }, message.data);
      onMessage(peer, payload);
    });
  }

  async start(): Promise<void> {
    await this.#acknowledgements.start();
  }

  /** Subscribes to the cluster's topic. Call this method after libp2p has started. */
  subscribe(): void {
    this.#dependencies.stack.services.gossip.subscribe(this.#topic);
  }

  /** Sends a message to all subscribed peers. A failure is only logged. */
  publish(bytes: Uint8Array): void {
    const { stack, logger, onSent } = this.#dependencies;
    // The message lists its direct recipients, so that a receiver can tell which peers still need it.
    const data = prependRecipients(this.listSubscribers(), bytes);
    stack.services.gossip.publish(this.#topic, data).then(
      ({ recipients }) => onSent(bytes.length * recipients.length),
      (error: unknown) =>
        logger.debug('publish failed', { tag: 'LATTICE_P2P', reason: summarizeError(error) }),
    );
  }

  /** Notifies the author of a message that the message's records are on this node's disk. */
  acknowledge(peer: NodeId, bytes: Uint8Array): void {
    this.#acknowledgements.send(peer, bytes);
  }

  /** Returns all peers that are subscribed to the cluster's topic. */
  listSubscribers(): readonly NodeId[] {
    const peers = this.#dependencies.stack.services.gossip.getSubscribers(this.#topic);
    return peers.map((peer) => peer.toString()).filter(isNodeId);
  }

  /**
   * Records whether a peer is lazy, which means that it receives gossip from other nodes and needs none forwarded.
   *
   * @param isLazy the flag from the peer's latest heartbeat, or false if the peer has disconnected
   */
  setLazy(peer: NodeId, isLazy: boolean): void {
    if (isLazy) this.#lazyPeers.add(peer);
    else this.#lazyPeers.delete(peer);
  }

  /**
   * Forwards a message only if some peer did not get it directly from its author.
   *
   * @param data the message as it arrived, including the list of its recipients (see recipients.ts)
   */
  #forwardIfNeeded(message: ReceivedGossipMessage, data: Uint8Array): void {
    const canForward = this.#dependencies.canForward?.() ?? true;
    if (!canForward) return;

    const { gossip } = this.#dependencies.stack.services;
    const hasMissedMessage = (peer: string): boolean =>
      peer !== message.from && isNodeId(peer) && !isRecipient(peer, data);

    // In a large cluster, this node selects the targets itself.
    if (this.#dependencies.hasBoundedView()) {
      const targets = this.listSubscribers().filter(
        (peer) => !this.#lazyPeers.has(peer) && hasMissedMessage(peer),
      );
      forwardToPeers(gossip, message, targets);
      return;
    }

    // In a small cluster, the message goes to the whole mesh, which is gossipsub's own selection of peers.
    const meshPeers = getMeshPeers(gossip, this.#topic);
    if (meshPeers.some(hasMissedMessage)) forwardToMesh(gossip, message);
  }
}
