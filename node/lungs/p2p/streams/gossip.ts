/** The cluster's topic on gossipsub, and the acknowledgements of what came over it. */
import type { Logger } from '../../../ports.ts';
import { isNodeId, type NodeId } from '../../../protocol/ids.ts';
import { Acknowledgements, type AcknowledgementsModules } from './acknowledgements.ts';
import { reasonOf } from '../libp2p/errors.ts';
import { forwardTo, forwardToMesh, meshOf, type Received } from '../internals/gossipsub.ts';
import { isRecipient, messageOf, withRecipients } from './recipients.ts';

export interface GossipModules extends AcknowledgementsModules {
  readonly logger: Logger;
  /** @param peer the member that forwarded the message, which need not be its author */
  readonly onMessage: (peer: NodeId, bytes: Uint8Array) => void;
  /** @param bytes sum over all recipients */
  readonly onSent: (bytes: number) => void;
  /** whether this node keeps a bounded view */
  readonly isBounded: () => boolean;
  /** false while this node trusts no member, and must not pass on their messages. Default: always true */
  readonly mayForward?: () => boolean;
}

/** Publishes, receives and forwards batches of records. Make it before libp2p starts. */
export class Gossip {
  readonly #modules: GossipModules;
  readonly #topic: string;
  readonly #acknowledgements: Acknowledgements;
  /** peers that get gossip from others */
  readonly #lazy = new Set<NodeId>();

  constructor(modules: GossipModules, options: { readonly topic: string; readonly streamTimeoutMs: number }) {
    const { topic } = options;
    this.#modules = modules;
    this.#topic = topic;
    this.#acknowledgements = new Acknowledgements(modules, options);
    const { stack, onMessage } = modules;
    const { gossip } = stack.services;
    gossip.addEventListener('gossipsub:message', ({ detail }) => {
      const peer = detail.propagationSource.toString();
      const message = messageOf(detail.msg.data);
      if (detail.msg.topic !== topic || !isNodeId(peer) || message === null) return;
      this.#forward({ topic, id: detail.msgId, from: peer }, detail.msg.data);
      onMessage(peer, message);
    });
  }

  async start(): Promise<void> {
    await this.#acknowledgements.start();
  }

  /** Call it after libp2p has started. */
  subscribe(): void {
    this.#modules.stack.services.gossip.subscribe(this.#topic);
  }

  publish(bytes: Uint8Array): void {
    const { stack, logger, onSent } = this.#modules;
    stack.services.gossip.publish(this.#topic, withRecipients(this.peers(), bytes)).then(
      ({ recipients }) => onSent(bytes.length * recipients.length),
      (error: unknown) => logger.debug('publish failed', { tag: 'LATTICE_P2P', reason: reasonOf(error) }),
    );
  }

  /** Tells the author of a message that it is on this node's disk. */
  acknowledge(peer: NodeId, bytes: Uint8Array): void {
    this.#acknowledgements.send(peer, bytes);
  }

  /** Peers that gossip reaches, inside or outside the mesh. */
  peers(): readonly NodeId[] {
    const peers = this.#modules.stack.services.gossip.getSubscribers(this.#topic);
    return peers.map((peer) => peer.toString()).filter(isNodeId);
  }

  /** @param isLazy the flag in the peer's last heartbeat; false when the peer has disconnected */
  setLazy(peer: NodeId, isLazy: boolean): void {
    if (isLazy) this.#lazy.add(peer);
    else this.#lazy.delete(peer);
  }

  /**
   * Forwards a message only if a neighbour did not get it from its author. In a bounded view, it goes to those
   * neighbours that are not lazy. Otherwise it goes to the whole mesh.
   */
  #forward(message: Received, bytes: Uint8Array): void {
    if (this.#modules.mayForward?.() === false) return;
    const { gossip } = this.#modules.stack.services;
    const isMissed = (peer: string): boolean =>
      peer !== message.from && isNodeId(peer) && !isRecipient(peer, bytes);
    if (this.#modules.isBounded())
      forwardTo(
        gossip,
        message,
        this.peers().filter((peer) => !this.#lazy.has(peer) && isMissed(peer)),
      );
    else if (meshOf(gossip, this.#topic).some(isMissed)) forwardToMesh(gossip, message);
  }
}
