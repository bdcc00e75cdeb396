/**
 * Protects against a duplicate identity, which means two running processes with the same node key. Such processes would
 * sign different records with the same sequence number. The younger process therefore stops accepting writes until it
 * is restarted. The records that it has already written remain visible.
 */
import type { Input } from '../inputs-effects.ts';
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';

/** Stops this node's writes if an older process has the same identity. */
export class DuplicateIdGuard {
  /** The current step of the protocol core, which collects the events that this class emits. */
  readonly #step: Step;
  readonly #self: NodeId;
  #writeStopReason: string | null = null;

  constructor(step: Step, self: NodeId) {
    this.#step = step;
    this.#self = self;
  }

  /** Why this node has stopped accepting writes, or null if it still accepts them. */
  get writeStopReason(): string | null {
    return this.#writeStopReason;
  }

  /**
   * Handles the discovery of a twin, which is a second process with the same identity. The input has these fields:
   *
   * - `peer`: The member whose identity is duplicated. It may be this node.
   * - `instance`: The id of the twin process.
   * - `sinceMs`: The time since which the twin has had the identity.
   * - `isOlder`: Whether the twin started before this process.
   */
  onDuplicateDetected({ peer, instance, sinceMs, isOlder }: Input & { readonly type: 'twin' }): void {
    const isOwnIdentity = peer === this.#self;
    // mutation point: twin-stops
    const mustStop = isOwnIdentity && isOlder;
    this.#step.emit({ type: 'twin', peer, instance, sinceMs, isOurs: isOwnIdentity, stops: mustStop });
    if (!mustStop) return;

    this.#writeStopReason ??=
      `another live process, instance ${instance}, has had this node's identity since ` +
      `${new Date(sinceMs).toISOString()}, longer than this one`;
  }
}
