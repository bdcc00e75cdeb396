/**
 * Detects that two running processes use the same node key, and thus the same identity. That happens if a state
 * directory is copied. Both processes would then write different records under the same sequence numbers.
 *
 * Each process is an *instance* of its identity, and has a random instance id. It announces that id in a header of
 * every HTTP request and response. A member (a node of the cluster) that sees two instances of one identity forwards
 * each instance's announcement to the other instance.
 *
 * An announcement alone proves nothing, because its process may have been killed since. The proof is a *statement*,
 * signed with the node key: "I am instance X, I started at time T, and I have observed instance Y". X can sign this
 * only after Y has started. So when Y receives the statement, it knows that X is not just an earlier run of itself. The
 * instance that started later then stops writing.
 *
 * An announcement consists of these fields, separated by spaces:
 *
 *   <instance id> <start time> [<observed instance id> <signature of the statement>]...
 */
import type { Clock } from '../../ports.ts';
import { toPublicKey, type NodeId } from '../../protocol/ids.ts';
import { verifySignature } from '../../protocol/state/signature.ts';

/** Holds the sender's own announcement. */
export const SENDER_INSTANCE_HEADER = 'aethel-holder';
/** Holds the announcements that the sender has seen from instances of the receiver's identity, separated by commas. */
export const DUPLICATE_INSTANCES_HEADER = 'aethel-twins';

/** Describes a running process that shares its identity with another running process. */
export interface DuplicateProcess {
  /** The shared identity, which may be the identity of this node. */
  readonly peer: NodeId;
  /** The instance id of the process. */
  readonly instance: string;
  /** When the process started, in ms since the epoch on its own clock. */
  readonly sinceMs: number;
  /** Whether the process has this node's identity and started before this process. */
  readonly isOlder: boolean;
}

export interface DuplicateIdDependencies {
  /** The id of this node. */
  readonly self: NodeId;
  /** The instance id of this process, which is 16 random bytes in hex. */
  readonly instanceId: string;
  /** When this process started, in ms since the epoch. */
  readonly startedAtMs: number;
  /** Signs bytes with this node's key. */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  readonly clock: Pick<Clock, 'getMonotonicMs'>;
}

/** The headers that carry announcements in a request or a response. */
export type AnnouncementHeaders = Readonly<Record<string, string>>;

/** An instance's signed statement that it has observed another instance of its identity. */
interface Statement {
  readonly observedInstanceId: string;
  /** The signature in hex. */
  readonly signature: string;
}

/** What an instance publishes about itself. */
interface Announcement {
  readonly instanceId: string;
  /** When the instance started, in ms since the epoch. */
  readonly startedAtMs: number;
  readonly statements: readonly Statement[];
}

/** What this process remembers about one instance. */
interface KnownInstance {
  /** When the instance started, in ms since the epoch. */
  readonly startedAtMs: number;
  /** The monotonic time at which the instance's announcement last arrived. */
  lastSeenAtMs: number;
  /** The signatures of the instance's statements, keyed by the id of the observed instance. */
  readonly signatures: Map<string, string>;
  /** Whether the instance has already been identified as a duplicate. */
  isKnownDuplicate: boolean;
}

/** The known instances of one identity, keyed by instance id. The least recently seen instance comes first. */
type InstanceMap = Map<string, KnownInstance>;

/**
 * An instance that has not been seen for this long is no longer mentioned to other nodes. The value is an estimate. A
 * running instance is seen at least twice in this time, because members poll each other regularly.
 */
const RECENTLY_SEEN_MS = 30_000;

/** The number of instances that are remembered for one identity. A cluster of honest members never has more. */
const MAX_INSTANCES_PER_IDENTITY = 4;

/** The number of identities whose instances are remembered. */
const MAX_TRACKED_PEERS = 1_024;

/** A header with more characters than this is ignored. */
const MAX_HEADER_LENGTH = 4_096;

const INSTANCE_ID_PATTERN = /^[0-9a-f]{32}$/;
const START_TIME_PATTERN = /^[0-9]{1,15}$/;
const SIGNATURE_PATTERN = /^[0-9a-f]{128}$/;

/** Creates and evaluates announcements. The client and the server of the HTTP transport must share one detector. */
export class DuplicateIdDetector {
  readonly #dependencies: DuplicateIdDependencies;
  /** The announcement of this process, without statements. */
  readonly #ownAnnouncement: Announcement;
  readonly #instancesByPeer = new Map<NodeId, InstanceMap>();
  /** For each peer's map of instances, the monotonic time of the last report of a duplicate. */
  readonly #lastReportTimes = new WeakMap<InstanceMap, number>();
  /**
   * The other instances that are claimed to have this node's identity. Here, `signatures` caches the statement that
   * this process has signed about the instance.
   */
  readonly #suspectedDuplicates: InstanceMap = new Map();
  /** The ids of the suspected duplicates that have proved to have this node's key. */
  readonly #provenDuplicateIds = new Set<string>();
  #onUpdateForPeer: (peer: NodeId) => void = () => undefined;
  #onDuplicate: (duplicate: DuplicateProcess) => void = () => undefined;

  constructor(dependencies: DuplicateIdDependencies) {
    this.#dependencies = dependencies;
    this.#ownAnnouncement = {
      instanceId: dependencies.instanceId,
      startedAtMs: dependencies.startedAtMs,
      statements: [],
    };
  }

  /**
   * Sets the callbacks of the detector.
   *
   * @param onUpdateForPeer Called when the headers for a peer have new content, so that the caller can send the peer a
   *   request at once. If the peer is this node's own id, the request should go to the other process with that id.
   * @param onDuplicate Called when a duplicate identity has been proved.
   */
  setListeners(
    onUpdateForPeer: (peer: NodeId) => void,
    onDuplicate: (duplicate: DuplicateProcess) => void,
  ): void {
    this.#onUpdateForPeer = onUpdateForPeer;
    this.#onDuplicate = onDuplicate;
  }

  /**
   * Creates the headers to add to an outgoing request or response.
   *
   * @param receiver The member that will get the message, or null if the member is unknown.
   */
  createHeaders(receiver: NodeId | null): AnnouncementHeaders {
    const statements = this.#listRecentInstances(this.#suspectedDuplicates).map(([instanceId]) => ({
      observedInstanceId: instanceId,
      signature: this.#signStatement(instanceId),
    }));
    const headers = {
      [SENDER_INSTANCE_HEADER]: formatAnnouncement({ ...this.#ownAnnouncement, statements }),
    };
    if (receiver === null || receiver === this.#dependencies.self) return headers;

    // Announcements are forwarded only if two or more instances of the receiver's identity have been seen recently.
    const receiverInstances = this.#instancesByPeer.get(receiver);
    if (receiverInstances === undefined || receiverInstances.size < 2) return headers;

    const recentInstances = this.#listRecentInstances(receiverInstances);
    if (recentInstances.length < 2) return headers;

    const announcements = recentInstances.map(([instanceId, instance]) =>
      toAnnouncement(instanceId, instance),
    );
    return { ...headers, [DUPLICATE_INSTANCES_HEADER]: announcements.map(formatAnnouncement).join(',') };
  }

  /**
   * Evaluates the headers of an incoming request or response. Pass an empty string for a missing header.
   *
   * @param sender The authenticated member that sent the message.
   * @param senderHeader The value of `SENDER_INSTANCE_HEADER`.
   * @param duplicatesHeader The value of `DUPLICATE_INSTANCES_HEADER`.
   * @returns Whether the sender is another process with this node's identity.
   */
  handleHeaders(sender: NodeId, senderHeader: string, duplicatesHeader: string): boolean {
    const { self, instanceId: ownInstanceId } = this.#dependencies;
    const [senderAnnouncement] = parseAnnouncements(senderHeader);
    const isSenderDuplicate =
      sender === self && senderAnnouncement !== undefined && senderAnnouncement.instanceId !== ownInstanceId;

    // These announcements claim to come from instances of this node's identity.
    const suspectAnnouncements = parseAnnouncements(duplicatesHeader);
    if (isSenderDuplicate) suspectAnnouncements.push(senderAnnouncement);

    let hasNewInformation = false;
    for (const announcement of suspectAnnouncements) {
      const isNew = this.#handleSuspectedDuplicate(announcement);
      if (isNew) hasNewInformation = true;
    }

    if (sender !== self && senderAnnouncement !== undefined) {
      const isNew = this.#handlePeerAnnouncement(sender, senderAnnouncement);
      if (isNew) hasNewInformation = true;
    }

    if (hasNewInformation) this.#onUpdateForPeer(sender);
    return isSenderDuplicate;
  }

  /**
   * Records the announcement of an instance of another member.
   *
   * @returns Whether there is new information to forward to the instances of that member.
   */
  #handlePeerAnnouncement(peer: NodeId, announcement: Announcement): boolean {
    const instances = this.#instancesByPeer.get(peer) ?? this.#startTrackingPeer(peer);
    const { instance, isNew } = this.#recordInstance(instances, announcement);
    let hasNewInformation = isNew && this.#listRecentInstances(instances).length > 1;

    for (const statement of announcement.statements) {
      const { observedInstanceId, signature } = statement;
      const observedInstance = instances.get(observedInstanceId);
      const isAlreadyRecorded = instance.signatures.get(observedInstanceId) === signature;
      if (observedInstance === undefined || isAlreadyRecorded) continue;
      if (!isStatementAuthentic(peer, announcement, statement)) continue;

      instance.signatures.set(observedInstanceId, signature);
      hasNewInformation = true;

      // A third node needs statements in both directions as proof. One is not enough, because a restarted process may
      // sign a statement about its own previous run.
      const areStatementsMutual = observedInstance.signatures.has(announcement.instanceId);
      const isPairKnown = instance.isKnownDuplicate && observedInstance.isKnownDuplicate;
      if (!areStatementsMutual || isPairKnown) continue;

      instance.isKnownDuplicate = true;
      observedInstance.isKnownDuplicate = true;
      this.#reportPeerDuplicate(peer, instances, announcement, instance.lastSeenAtMs);
    }
    return hasNewInformation;
  }

  /**
   * Reports a duplicate of another member, unless one was reported recently. The rate is limited because each report
   * logs a warning, and a malicious member can invent any number of its own duplicates.
   */
  #reportPeerDuplicate(
    peer: NodeId,
    instances: InstanceMap,
    announcement: Announcement,
    nowMs: number,
  ): void {
    const lastReportAtMs = this.#lastReportTimes.get(instances) ?? -Infinity;
    if (nowMs - lastReportAtMs <= RECENTLY_SEEN_MS) return;

    this.#lastReportTimes.set(instances, nowMs);
    this.#onDuplicate({
      peer,
      instance: announcement.instanceId,
      sinceMs: announcement.startedAtMs,
      isOlder: false,
    });
  }

  /**
   * Records an announcement that claims to come from an instance of this node's identity. If the announcement contains
   * a valid statement about this process, the instance is reported as a duplicate.
   *
   * @returns Whether the instance is new, or has just been proved to be a duplicate.
   */
  #handleSuspectedDuplicate(announcement: Announcement): boolean {
    const { self, instanceId: ownInstanceId } = this.#dependencies;
    if (announcement.instanceId === ownInstanceId) return false;

    const { isNew } = this.#recordInstance(this.#suspectedDuplicates, announcement);
    const proof = announcement.statements.find((statement) => statement.observedInstanceId === ownInstanceId);
    if (proof === undefined || this.#provenDuplicateIds.has(announcement.instanceId)) return isNew;
    if (!isStatementAuthentic(self, announcement, proof)) return isNew;

    this.#provenDuplicateIds.add(announcement.instanceId);
    this.#onDuplicate({
      peer: self,
      instance: announcement.instanceId,
      sinceMs: announcement.startedAtMs,
      isOlder: hasStartedBefore(announcement, this.#ownAnnouncement),
    });
    return true;
  }

  /**
   * Records that an instance has been seen now. In the result, `isNew` is true if the instance was unknown or had not
   * been seen recently.
   */
  #recordInstance(
    instances: InstanceMap,
    { instanceId, startedAtMs }: Announcement,
  ): { readonly instance: KnownInstance; readonly isNew: boolean } {
    const nowMs = this.#dependencies.clock.getMonotonicMs();
    const existing = instances.get(instanceId);
    const isNew = existing === undefined || nowMs - existing.lastSeenAtMs > RECENTLY_SEEN_MS;

    const instance = existing ?? {
      startedAtMs,
      lastSeenAtMs: nowMs,
      signatures: new Map<string, string>(),
      isKnownDuplicate: false,
    };
    instance.lastSeenAtMs = nowMs;

    // Deleting the instance and inserting it again moves it to the end of the map.
    instances.delete(instanceId);
    const [leastRecentId] = instances.keys();
    if (instances.size >= MAX_INSTANCES_PER_IDENTITY && leastRecentId !== undefined) {
      instances.delete(leastRecentId);
      // Delete the statements about the evicted instance too. Otherwise an announcement would grow too long, and its
      // receivers would ignore it.
      instance.signatures.delete(leastRecentId);
      for (const otherInstance of instances.values()) otherInstance.signatures.delete(leastRecentId);
    }
    instances.set(instanceId, instance);

    return { instance, isNew };
  }

  /** Creates the empty map for a peer's instances. At the limit, the peer that was added first is forgotten. */
  #startTrackingPeer(peer: NodeId): InstanceMap {
    const [oldestPeer] = this.#instancesByPeer.keys();
    if (this.#instancesByPeer.size >= MAX_TRACKED_PEERS && oldestPeer !== undefined) {
      this.#instancesByPeer.delete(oldestPeer);
    }

    const instances: InstanceMap = new Map();
    this.#instancesByPeer.set(peer, instances);
    return instances;
  }

  #listRecentInstances(instances: InstanceMap): (readonly [instanceId: string, instance: KnownInstance])[] {
    const nowMs = this.#dependencies.clock.getMonotonicMs();
    return [...instances].filter(([, instance]) => nowMs - instance.lastSeenAtMs <= RECENTLY_SEEN_MS);
  }

  /** Returns the signature of the statement that this process has observed the instance. The signature is cached. */
  #signStatement(observedInstanceId: string): string {
    const signatureCache = this.#suspectedDuplicates.get(observedInstanceId)?.signatures;
    const cachedSignature = signatureCache?.get(observedInstanceId);
    if (cachedSignature !== undefined) return cachedSignature;

    const { self, sign } = this.#dependencies;
    const statementBytes = encodeStatement(self, this.#ownAnnouncement, observedInstanceId);
    const signature = Buffer.from(sign(statementBytes)).toString('hex');
    signatureCache?.set(observedInstanceId, signature);
    return signature;
  }
}

/** Compares the start times of two instances. The smaller instance id breaks a tie, so that both instances agree. */
function hasStartedBefore(first: Announcement, second: Announcement): boolean {
  if (first.startedAtMs === second.startedAtMs) return first.instanceId < second.instanceId;
  return first.startedAtMs < second.startedAtMs;
}

/** Returns whether a statement in the announcement was signed with the key of the given node. */
function isStatementAuthentic(nodeId: NodeId, announcement: Announcement, statement: Statement): boolean {
  const signature = Buffer.from(statement.signature, 'hex');
  const statementBytes = encodeStatement(nodeId, announcement, statement.observedInstanceId);
  return verifySignature(signature, statementBytes, toPublicKey(nodeId));
}

/** Returns the bytes that an instance signs to state that it has observed another instance. */
function encodeStatement(nodeId: NodeId, signer: Announcement, observedInstanceId: string): Uint8Array {
  const { instanceId, startedAtMs } = signer;
  return Buffer.from(`aethel/holder/v1\n${nodeId}\n${instanceId}\n${startedAtMs}\n${observedInstanceId}`);
}

/** Rebuilds the announcement of a peer's instance, so that it can be forwarded. */
function toAnnouncement(instanceId: string, instance: KnownInstance): Announcement {
  const statements = [...instance.signatures].map(([observedInstanceId, signature]) => ({
    observedInstanceId,
    signature,
  }));
  return { instanceId, startedAtMs: instance.startedAtMs, statements };
}

function formatAnnouncement({ instanceId, startedAtMs, statements }: Announcement): string {
  const statementFields = statements.flatMap((statement) => [
    statement.observedInstanceId,
    statement.signature,
  ]);
  return [instanceId, startedAtMs, ...statementFields].join(' ');
}

/** Returns the valid announcements in a header. A header that is too long or has too many entries yields none. */
function parseAnnouncements(header: string): Announcement[] {
  if (header === '' || header.length > MAX_HEADER_LENGTH) return [];

  const announcements = header.split(',').map(parseAnnouncement);
  if (announcements.length > MAX_INSTANCES_PER_IDENTITY) return [];
  return announcements.filter((announcement) => announcement !== null);
}

/** Parses one announcement, or returns null if the text is malformed. */
function parseAnnouncement(text: string): Announcement | null {
  const [instanceId = '', startTime = '', ...statementFields] = text.trim().split(' ');
  if (!INSTANCE_ID_PATTERN.test(instanceId) || !START_TIME_PATTERN.test(startTime)) return null;

  // Each statement consists of two fields.
  if (statementFields.length > 2 * MAX_INSTANCES_PER_IDENTITY) return null;

  const statements: Statement[] = [];
  for (let index = 0; index < statementFields.length; index += 2) {
    const observedInstanceId = statementFields[index] ?? '';
    const signature = statementFields[index + 1] ?? '';
    if (!INSTANCE_ID_PATTERN.test(observedInstanceId) || !SIGNATURE_PATTERN.test(signature)) return null;
    statements.push({ observedInstanceId, signature });
  }
  return { instanceId, startedAtMs: Number(startTime), statements };
}
