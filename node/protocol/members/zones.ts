/**
 * Tracks the zone of each member. A zone is a site, a room or anything else that may fail as a whole (ADR 58). Nodes
 * use the zones to choose which members they link with, and to confirm that a write is stored in several zones.
 *
 * A member publishes its zone in a signed record under a reserved key, which no other node may write
 * (state/reserved.ts):
 *
 *     key      \0aethel/<member>/zone
 *     value    {"version":1,"zone":"lisbon-1"}
 *              no value, if the member has no zone
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { getReservedPrefix, parseReservedKeyOwner } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';

/**
 * Matches valid zone names. This is the rule of Kubernetes for label values, so every value of the label
 * `topology.kubernetes.io/zone` is a valid name.
 */
export const ZONE_NAME_PATTERN = /^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$/;

export interface ZonesDependencies {
  readonly self: NodeId;
  readonly replica: { getLiveRecords(key: string): readonly Pick<SignedRecord, 'value'>[] };
  /** Is called when the published zone of a member has changed. */
  readonly onZoneChanged: () => void;
}

/** An index of the zones that the members have published. */
export class Zones {
  readonly #dependencies: ZonesDependencies;
  readonly #configuredZone: string | null;
  readonly #publishedZones = new Map<NodeId, string>();

  /** @param configuredZone The zone from this node's settings, or null if the node has no zone. */
  constructor(dependencies: ZonesDependencies, configuredZone: string | null) {
    this.#dependencies = dependencies;
    this.#configuredZone = configuredZone;
  }

  /** Updates the index after the records of this reserved key have changed. Ignores keys other than zone keys. */
  indexKey(key: string): void {
    const member = parseReservedKeyOwner(key, 'zone');
    if (member === null) return;

    const [newestRecord] = this.#dependencies.replica.getLiveRecords(key);
    const zone = parseZoneValue(newestRecord?.value ?? '');
    if (zone === this.#findPublishedZone(member)) return;

    if (zone === null) this.#publishedZones.delete(member);
    else this.#publishedZones.set(member, zone);
    this.#dependencies.onZoneChanged();
  }

  /** Returns the member's zone, or null if the member has no zone or its zone record has not arrived yet. */
  findZone(id: NodeId): string | null {
    return id === this.#dependencies.self ? this.#configuredZone : this.#findPublishedZone(id);
  }

  /** Counts how many of these members are in each zone. Each member counts only in its current zone. */
  countMembersByZone(members: Iterable<NodeId>): ReadonlyMap<string, number> {
    const countByZone = new Map<string, number>();
    for (const id of members) {
      const zone = this.findZone(id);
      if (zone !== null) countByZone.set(zone, (countByZone.get(zone) ?? 0) + 1);
    }
    return countByZone;
  }

  /** The entry that this node must write if its published zone differs from its settings. Otherwise empty. */
  get pendingEntries(): readonly WriteEntry[] {
    const { self } = this.#dependencies;
    if (this.#findPublishedZone(self) === this.#configuredZone) return [];

    const value = this.#configuredZone === null ? null : formatZoneValue(this.#configuredZone);
    return [{ key: `${getReservedPrefix(self)}zone`, value }];
  }

  #findPublishedZone(id: NodeId): string | null {
    return this.#publishedZones.get(id) ?? null;
  }
}

function formatZoneValue(zone: string): string {
  return `{"version":1,"zone":"${zone}"}`;
}

/**
 * Returns the zone in the value of a zone record, or null unless the value is exactly what `formatZoneValue` produces
 * for a valid name. The check is strict because the text comes from another member, and the name ends up in API
 * responses and metric labels.
 */
function parseZoneValue(value: string): string | null {
  const prefixLength = '{"version":1,"zone":"'.length;
  const suffixLength = '"}'.length;
  const zone = value.slice(prefixLength, -suffixLength);

  const isWellFormed = ZONE_NAME_PATTERN.test(zone) && value === formatZoneValue(zone);
  return isWellFormed ? zone : null;
}
