/**
 * Each member's zone: a site, a room, or whatever fails as a whole (ADR 58). A member signs its zone in its own part of
 * the reserved keys, so nobody else can change it.
 *
 *     key      \0aethel/<member>/zone
 *     value    {"version":1,"zone":"lisbon-1"}
 *     none     it has no zone
 */
import { isNodeId, type NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { partOf } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';

/** The rule of Kubernetes for the value of a label, so that `topology.kubernetes.io/zone` always fits. */
export const ZONE_NAME = /^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$/;

export interface ZonesModules {
  readonly self: NodeId;
  readonly replica: { live(key: string): readonly Pick<SignedRecord, 'value'>[] };
  /** a member has changed its zone */
  readonly changed: () => void;
}

/** An index of the zones that members have signed. */
export class Zones {
  readonly #modules: ZonesModules;
  readonly #own: string | null;
  readonly #signed = new Map<NodeId, string>();

  /** @param own the zone of this node; null: it has none */
  constructor(modules: ZonesModules, own: string | null) {
    this.#modules = modules;
    this.#own = own;
  }

  /** The records of this reserved key have changed. */
  read(key: string): void {
    const [, member = '', kind, ...more] = key.split('/');
    if (kind !== 'zone' || more.length > 0 || !isNodeId(member)) return;
    const [newest] = this.#modules.replica.live(key);
    const zone = zoneIn(newest?.value ?? '');
    if (zone === (this.#signed.get(member) ?? null)) return;
    if (zone === null) this.#signed.delete(member);
    else this.#signed.set(member, zone);
    this.#modules.changed();
  }

  /** null: it has none, or its zone record has not arrived */
  of(id: NodeId): string | null {
    return id === this.#modules.self ? this.#own : (this.#signed.get(id) ?? null);
  }

  /** How many of these members are in each zone. Each is in one zone at most, whatever it signed before. */
  tally(members: Iterable<NodeId>): ReadonlyMap<string, number> {
    const tally = new Map<string, number>();
    for (const id of members) {
      const zone = this.of(id);
      if (zone !== null) tally.set(zone, (tally.get(zone) ?? 0) + 1);
    }
    return tally;
  }

  /** What this node must write so that its signed zone matches its settings. */
  get due(): readonly WriteEntry[] {
    const { self } = this.#modules;
    if ((this.#signed.get(self) ?? null) === this.#own) return [];
    return [{ key: `${partOf(self)}zone`, value: this.#own === null ? null : valueOf(this.#own) }];
  }
}

function valueOf(zone: string): string {
  return `{"version":1,"zone":"${zone}"}`;
}

/** Only the exact spelling counts: the text comes from another member, and the name goes into answers and labels. */
function zoneIn(value: string): string | null {
  const zone = value.slice('{"version":1,"zone":"'.length, -'"}'.length);
  return ZONE_NAME.test(zone) && value === valueOf(zone) ? zone : null;
}
