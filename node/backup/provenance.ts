/**
 * Remembers which sources of a salvage hold which records. That shows which salvaged values may be out of date, and
 * whether all sources belong to one cluster. It takes about 200 bytes of memory for each value.
 */
import type { NodeId, RecordId } from '../protocol/ids.ts';
import { CERTIFICATE, partiesOf } from '../protocol/members/certificate.ts';
import { ANYBODY } from '../protocol/state/context.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import type { Replica } from '../protocol/state/replica.ts';
import { isReserved } from '../protocol/state/reserved.ts';

/** One file of a salvage. */
export interface SalvageSource {
  readonly path: string;
  readonly kind: 'store' | 'backup';
  /** The bit that stands for this source in a set of sources. */
  readonly bit: bigint;
  /** The nodes that the source mentions. */
  readonly nodes: Set<NodeId>;
  /** The source has a client's record or a certificate, so merging it into another cluster would do harm. */
  hasContent: boolean;
  /** The source holds nothing newer than this time, in ms since the epoch. Infinity means that this is unknown. */
  untilMs: number;
}

/** The sorted keys of the salvaged values that may have been overwritten or deleted. */
export interface UncertainValues {
  /** Only free or damaged pages have these values. */
  readonly doubtful: readonly string[];
  /** A backup has these values, but the intact part of no store. */
  readonly fromBackup: readonly string[];
  /** These values are missing in a source that is late enough to have replaced them. */
  readonly fromOlderSource: readonly string[];
  /** The members whose admission has one of those origins. They may have been revoked. */
  readonly members: readonly NodeId[];
}

type Origin = Exclude<keyof UncertainValues, 'members'>;

export class Provenance {
  readonly #sources: SalvageSource[] = [];
  /** For each value and admission, the set of sources that certainly held it. */
  readonly #holdings = new Map<RecordId, { readonly key: string; holders: bigint }>();

  addSource(path: string, kind: SalvageSource['kind']): SalvageSource {
    const bit = 1n << BigInt(this.#sources.length);
    const source = { path, kind, bit, nodes: new Set<NodeId>(), hasContent: false, untilMs: 0 };
    this.#sources.push(source);
    return source;
  }

  /** @param place a stray lies on a free or damaged page, so the source may have removed it */
  addRecord(source: SalvageSource, record: SignedRecord, place: 'intact' | 'stray'): void {
    const { id, key, value, dot, context, stamp } = record;
    source.untilMs = Math.max(source.untilMs, stamp.wallMs);

    // One operator may sign for several clusters, so only the subject of a certificate identifies a cluster.
    const member = isReserved(key) ? partiesOf(key)?.member : undefined;
    if (member !== undefined) source.nodes.add(member);
    else for (const { author } of [dot, ...context]) if (author !== ANYBODY) source.nodes.add(author);
    source.hasContent ||= member !== undefined || !isReserved(key);

    const isTracked = isReserved(key) ? member !== undefined && value === CERTIFICATE : value !== null;
    if (!isTracked) return;
    const holding = this.#holdings.get(id) ?? { key, holders: 0n };
    if (place === 'intact') holding.holders |= source.bit;
    this.#holdings.set(id, holding);
  }

  /**
   * Groups the paths of the sources by cluster. No file names its cluster, so two sources belong together if they
   * mention the same node, directly or through further sources.
   */
  groupByCluster(): readonly (readonly string[])[] {
    let groups: (readonly SalvageSource[])[] = [];
    for (const source of this.#sources) {
      const sharesNode = ({ nodes }: SalvageSource): boolean =>
        [...nodes].some((node) => source.nodes.has(node));
      const related = groups.filter((group) => group.some(sharesNode));
      groups = [...groups.filter((group) => !related.includes(group)), [...related.flat(), source]];
    }

    const withContent = groups.filter((group) => group.some(({ hasContent }) => hasContent));
    return withContent.map((group) => group.map(({ path }) => path));
  }

  /** @param state the merge of all sources. A stale sibling of a conflict counts too, because readers see it */
  findUncertainValues(state: Pick<Replica, 'live' | 'hasValue'>): UncertainValues {
    const keys = {
      doubtful: new Set<string>(),
      fromBackup: new Set<string>(),
      fromOlderSource: new Set<string>(),
    };
    const members = new Set<NodeId>();
    for (const [id, { key, holders }] of this.#holdings) {
      const record = state.live(key, 'stub').find((live) => live.id === id);
      if (record === undefined || !state.hasValue(key)) continue;

      const member = isReserved(key) ? partiesOf(key)?.member : undefined;
      for (const origin of this.#findOrigins(holders, record.stamp.wallMs)) {
        if (member === undefined) keys[origin].add(key);
        else members.add(member);
      }
    }

    return {
      doubtful: [...keys.doubtful].toSorted(),
      fromBackup: [...keys.fromBackup].toSorted(),
      fromOlderSource: [...keys.fromOlderSource].toSorted(),
      members: [...members].toSorted(),
    };
  }

  #findOrigins(holderBits: bigint, writtenAtMs: number): readonly Origin[] {
    const holders = this.#sources.filter(({ bit }) => (holderBits & bit) !== 0n);
    if (holders.length === 0) return ['doubtful'];
    const isInStore = holders.some(isStore);
    if (!isInStore && this.#sources.some(isStore)) return ['fromBackup'];

    // Any store that ran after the write may have replaced the value, even if a holder ran longer: that holder may have
    // been cut off. A backup counts only if it is the newest source, because holes in an old backup mean nothing.
    const heldUntilMs = Math.max(...holders.map(({ untilMs }) => untilMs));
    const mayBeReplaced = this.#sources.some(
      (source) =>
        !holders.includes(source) && source.untilMs >= (isStore(source) ? writtenAtMs : heldUntilMs),
    );

    const origins: Origin[] = isInStore ? [] : ['fromBackup'];
    if (mayBeReplaced) origins.push('fromOlderSource');
    return origins;
  }
}

function isStore({ kind }: SalvageSource): boolean {
  return kind === 'store';
}
