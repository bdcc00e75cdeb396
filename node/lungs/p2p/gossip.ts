/** The cluster's topic on gossipsub, and the acknowledgements of what came over it. */
import type { TopicValidatorResult } from '@chainsafe/libp2p-gossipsub';
import type { Logger } from '../../ports.ts';
import { isNodeId, type NodeId } from '../../protocol/ids.ts';
import { Acknowledgements, type AcknowledgementsModules } from './acknowledgements.ts';
import { reasonOf } from './failures.ts';
import { isRecipient, messageOf, withRecipients } from './recipients.ts';

export interface GossipModules extends AcknowledgementsModules {
  readonly logger: Logger;
  /** @param peer the member that forwarded the message, which need not be its author */
  readonly onMessage: (peer: NodeId, bytes: Uint8Array) => void;
  /** @param bytes sum over all recipients */
  readonly onSent: (bytes: number) => void;
  /** whether this node keeps a bounded view */
  readonly isBounded: () => boolean;
}

/** gossipsub forwards a message once we report this validation result. Only stack.ts may import the value itself. */
const FORWARD = 'accept' as TopicValidatorResult;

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
      if (modules.isBounded()) this.#feed(detail.msgId, peer, detail.msg.data);
      else if (this.#isMissed(peer, detail.msg.data))
        gossip.reportMessageValidationResult(detail.msgId, peer, FORWARD);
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
   * Forwards a message to the peers that are not lazy and did not get it from its author. gossipsub forwards only to
   * its mesh, and does so before it returns. So these peers replace the mesh during the call.
   */
  #feed(id: string, from: NodeId, bytes: Uint8Array): void {
    const { gossip } = this.#modules.stack.services;
    const fed = this.peers().filter(
      (peer) => peer !== from && !this.#lazy.has(peer) && !isRecipient(peer, bytes),
    );
    const mesh = gossip.mesh.get(this.#topic);
    if (fed.length === 0 || mesh === undefined) return;
    gossip.mesh.set(this.#topic, new Set(fed));
    try {
      gossip.reportMessageValidationResult(id, from, FORWARD);
    } finally {
      gossip.mesh.set(this.#topic, mesh);
    }
  }

  /** Whether a neighbour in the mesh did not get the message from its author. */
  #isMissed(from: NodeId, bytes: Uint8Array): boolean {
    const mesh = this.#modules.stack.services.gossip.getMeshPeers(this.#topic);
    return mesh.some((peer) => peer !== from && isNodeId(peer) && !isRecipient(peer, bytes));
  }
}
