/**
 * Tracks which source files hold which records while `aethel salvage` merges damaged stores and backups into one state.
 * This shows which salvaged values may be out of date, and whether all sources belong to the same cluster. Tracking
 * takes about 200 bytes of memory for each value.
 *
 * Besides the values of clients, the records include *certificates*. A certificate is a record under a reserved key
 * that admits a node to the cluster as a member.
 */
import type { NodeId, RecordId } from '../protocol/ids.ts';
import { ADMISSION_VALUE, parseCertificateKey } from '../protocol/members/certificate.ts';
import { ALL_AUTHORS } from '../protocol/state/context.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import type { Replica } from '../protocol/state/replica.ts';
import { isReserved } from '../protocol/state/reserved.ts';

/** A store or a backup that is being salvaged. */
export interface SalvageSource {
  readonly path: string;
  readonly kind: 'store' | 'backup';
  /** The bit that stands for this source in a bit mask of sources. */
  readonly bit: bigint;
  /** The nodes that the source mentions. */
  readonly nodes: Set<NodeId>;
  /** Whether the source has a client's record or a certificate. */
  hasContent: boolean;
  /** The source holds nothing newer than this time, in ms since the epoch. Infinity means that the time is unknown. */
  latestTimeMs: number;
}

/** The salvaged data that may have been overwritten or deleted before the damage. Each list is sorted. */
export interface UncertainValues {
  /** The keys whose values were found only on free or damaged database pages. */
  readonly doubtful: readonly string[];
  /** The keys whose values are in a backup, but not in the intact part of any store. */
  readonly fromBackup: readonly string[];
  /** The keys whose values are missing from another source, which is recent enough to have replaced them. */
  readonly fromOlderSource: readonly string[];
  /** The members whose certificates are uncertain for one of the reasons above. They may have been revoked. */
  readonly members: readonly NodeId[];
}

type UncertaintyReason = Exclude<keyof UncertainValues, 'members'>;

/** A client's value or a certificate, with the sources in which it was found. */
interface TrackedRecord {
  readonly key: string;
  /** The bit mask of the sources that certainly held the record. */
  holderMask: bigint;
}

export class Provenance {
  readonly #sources: SalvageSource[] = [];
  readonly #trackedRecords = new Map<RecordId, TrackedRecord>();

  addSource(path: string, kind: SalvageSource['kind']): SalvageSource {
    const bit = 1n << BigInt(this.#sources.length);
    const source = { path, kind, bit, nodes: new Set<NodeId>(), hasContent: false, latestTimeMs: 0 };
    this.#sources.push(source);
    return source;
  }

  /**
   * Notes that a record was found in a source.
   *
   * @param location `stray` means that the record was on a free or damaged database page, so the source may have
   *   deleted it. `intact` means that the source certainly held the record.
   */
  addRecord(source: SalvageSource, record: SignedRecord, location: 'intact' | 'stray'): void {
    const { id, key, value } = record;
    // `stamp` is the time at which the record was written.
    source.latestTimeMs = Math.max(source.latestTimeMs, record.stamp.wallMs);

    // One operator may sign certificates for several clusters. So only the member that a certificate admits identifies
    // a cluster, and the certificate's author does not.
    const certifiedMember = findCertifiedMember(key);
    const isCertificateKey = certifiedMember !== undefined;
    if (isCertificateKey) source.nodes.add(certifiedMember);
    else addMentionedAuthors(source, record);

    const isClientKey = !isReserved(key);
    if (isCertificateKey || isClientKey) source.hasContent = true;

    const isClientValue = isClientKey && value !== null;
    const isAdmission = isCertificateKey && value === ADMISSION_VALUE;
    if (!isClientValue && !isAdmission) return;

    const trackedRecord = this.#trackedRecords.get(id) ?? { key, holderMask: 0n };
    if (location === 'intact') trackedRecord.holderMask |= source.bit;
    this.#trackedRecords.set(id, trackedRecord);
  }

  /**
   * Groups the paths of the sources by cluster, and leaves out groups without content. No file names its cluster, so
   * two sources belong together if they mention the same node, or are connected through other sources that do.
   */
  groupByCluster(): readonly (readonly string[])[] {
    let groups: (readonly SalvageSource[])[] = [];
    for (const source of this.#sources) {
      const relatedGroups = groups.filter((group) => group.some((other) => hasCommonNode(other, source)));
      const unrelatedGroups = groups.filter((group) => !relatedGroups.includes(group));
      const mergedGroup = [...relatedGroups.flat(), source];
      groups = [...unrelatedGroups, mergedGroup];
    }

    const groupsWithContent = groups.filter((group) => group.some((source) => source.hasContent));
    return groupsWithContent.map((group) => group.map((source) => source.path));
  }

  /**
   * Finds the salvaged values and members that may be out of date. A value that loses a conflict is checked too,
   * because readers see it next to the winning value.
   *
   * @param state The result of merging all sources.
   */
  findUncertainValues(state: Pick<Replica, 'getLiveRecords' | 'hasValue'>): UncertainValues {
    const keysByReason = {
      doubtful: new Set<string>(),
      fromBackup: new Set<string>(),
      fromOlderSource: new Set<string>(),
    };
    const members = new Set<NodeId>();

    for (const [id, { key, holderMask }] of this.#trackedRecords) {
      // The form `stub` avoids loading large values from disk.
      const record = state.getLiveRecords(key, 'stub').find((liveRecord) => liveRecord.id === id);
      // A record that has been replaced, or whose key has been deleted, is not part of the salvaged data.
      if (record === undefined || !state.hasValue(key)) continue;

      const certifiedMember = findCertifiedMember(key);
      for (const reason of this.#listUncertaintyReasons(holderMask, record.stamp.wallMs)) {
        if (certifiedMember === undefined) keysByReason[reason].add(key);
        else members.add(certifiedMember);
      }
    }

    return {
      doubtful: [...keysByReason.doubtful].toSorted(),
      fromBackup: [...keysByReason.fromBackup].toSorted(),
      fromOlderSource: [...keysByReason.fromOlderSource].toSorted(),
      members: [...members].toSorted(),
    };
  }

  /**
   * Returns the reasons why a record may be out of date. The list is empty if there is no reason to doubt it. A source
   * that certainly held the record is called a holder.
   */
  #listUncertaintyReasons(holderMask: bigint, writtenAtMs: number): readonly UncertaintyReason[] {
    const holders = this.#sources.filter((source) => (holderMask & source.bit) !== 0n);
    if (holders.length === 0) return ['doubtful'];

    const isInStore = holders.some(isStore);
    // If stores were salvaged but only backups hold the record, no further reason is needed.
    if (!isInStore && this.#sources.some(isStore)) return ['fromBackup'];

    const newestHolderTimeMs = Math.max(...holders.map((holder) => holder.latestTimeMs));
    const mayHaveReplacedRecord = (source: SalvageSource): boolean => {
      if (holders.includes(source)) return false;
      // Any store that was in use after the write may have replaced the record. A newer holder does not rule that out,
      // because its node may have been cut off from the cluster.
      if (isStore(source)) return source.latestTimeMs >= writtenAtMs;
      // A backup counts only if it is at least as new as every holder.
      return source.latestTimeMs >= newestHolderTimeMs;
    };

    // A record that is in no store gets here only if all sources are backups.
    const reasons: UncertaintyReason[] = isInStore ? [] : ['fromBackup'];
    if (this.#sources.some(mayHaveReplacedRecord)) reasons.push('fromOlderSource');
    return reasons;
  }
}

/** Returns the member that the certificate under this key is about, or undefined for any other key. */
function findCertifiedMember(key: string): NodeId | undefined {
  return isReserved(key) ? parseCertificateKey(key)?.member : undefined;
}

/**
 * Adds the author of a record, and the authors of the records that it replaces, to the nodes that a source mentions.
 */
function addMentionedAuthors(source: SalvageSource, record: SignedRecord): void {
  // The `dot` names the record's author, and the `context` lists the replaced records.
  for (const { author } of [record.dot, ...record.context]) {
    const isWildcard = author === ALL_AUTHORS;
    if (!isWildcard) source.nodes.add(author);
  }
}

function hasCommonNode(first: SalvageSource, second: SalvageSource): boolean {
  return [...first.nodes].some((node) => second.nodes.has(node));
}

function isStore(source: SalvageSource): boolean {
  return source.kind === 'store';
}
