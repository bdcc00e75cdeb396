/**
 * Runs one trial of a simulated cluster that has malicious members (message-falsifier.ts), for the command in liars.ts.
 *
 * Clients write, overwrite and delete keys on the honest members. Meanwhile, links are cut, and honest members are
 * killed or restored from backups. The trial checks that:
 * - No write that an honest member has acknowledged is lost, and no deleted value comes back.
 * - The acknowledgements of a write never count an honest member whose disk lacks the write.
 * - In the end, all honest members have the same Merkle root.
 * - In the end, every honest member accepts a write that requires as many acknowledgements as there are honest members.
 *
 * All times in this file are virtual.
 */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import { verifyRecord, type VerifiedRecord } from '../node/protocol/state/record.ts';
import { haveEqualRoots, createHosts } from './cluster.ts';
import type { DiskImage } from './disk.ts';
import type { Host, HostObserver } from './host.ts';
import { MessageFalsifier, type LieDependencies } from './message-falsifier.ts';
import { LIES, type LieName } from './lies/table.ts';
import { pickIntegerBelow, pick, createSeededRng, type Rng } from './rng.ts';
import { createTopology } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

export interface MaliciousMemberTrial {
  readonly seed: number;
  /** The size of the cluster, including the malicious members. */
  readonly nodeCount: number;
  /** The number of malicious members. They are the first hosts of the cluster. */
  readonly maliciousCount: number;
  /** The misbehaviour of the malicious members, from lies/table.ts. */
  readonly lie: LieName;
}

const STARTUP_MS = 3_000;
const ROUND_COUNT = 80;
const MAX_ROUND_MS = 300;
/**
 * How long the trial continues after the last write, before it checks the result. The malicious members stay active,
 * so an honest node cannot pass by simply waiting for them to stop.
 */
const AFTER_LAST_WRITE_MS = 70_000;
/**
 * This timeout is long, because a malicious member can make a synchronisation between two nodes fail. The retry may
 * take up to half a minute.
 */
const CONVERGENCE_TIMEOUT_MS = 90_000;
const CONVERGENCE_CHECK_INTERVAL_MS = 500;
const WRITE_TIMEOUT_MS = 2_000;
/** The probability that a malicious member spreads forged records in a given round. */
const FORGERY_PROBABILITY = 0.3;
/** The probability that a change of an existing key is a delete, and not an overwrite. */
const DELETE_PROBABILITY = 0.6;
/** Each write picks its required number of acknowledgements from this list. With 1, it waits for no other member. */
const REQUIRED_ACKS_CHOICES = [1, 1, 1, 2, 'majority', 'all'] as const;

/** Runs the trial, and returns a description of each violation. The list is empty if the trial has passed. */
export function runMaliciousMemberTrial(trial: MaliciousMemberTrial): readonly string[] {
  const world = new World({ ...WORLD_DEFAULTS, seed: trial.seed });
  const ackChecker = new AcknowledgementChecker(trial.maliciousCount);
  const hosts = startCluster(world, trial, ackChecker);
  const maliciousHosts = hosts.slice(0, trial.maliciousCount);
  const honestHosts = hosts.slice(trial.maliciousCount);
  world.runTo(STARTUP_MS);

  const clients = new Clients(honestHosts, ackChecker, world.rng);
  const backups = new Map<Host, DiskImage>();
  for (let round = 0; round < ROUND_COUNT; round += 1) {
    clients.sendWrites(round);
    injectOrHealFault(world, honestHosts, backups);
    maybeSpreadForgedRecords(world.rng, maliciousHosts, honestHosts);
    world.runTo(world.now + MAX_ROUND_MS * world.rng());
  }

  // Heal all faults, and wait for the honest members to converge.
  world.decideDelivery = () => 'pass';
  for (const host of honestHosts) {
    if (!host.isUp) host.start();
  }
  world.runTo(world.now + AFTER_LAST_WRITE_MS);
  const isConverged = (): boolean => haveEqualRoots(honestHosts) && clients.listWrongValues().length === 0;
  world.pollUntil(isConverged, world.now + CONVERGENCE_TIMEOUT_MS, CONVERGENCE_CHECK_INTERVAL_MS);

  const violations = [...clients.listWrongValues(), ...ackChecker.violations];
  if (!haveEqualRoots(honestHosts)) violations.push('honest members have different roots');
  for (const host of honestHosts) {
    const isWriteAccepted = tryFinalWrite(world, host, honestHosts.length);
    if (!isWriteAccepted) violations.push(`host ${host.number} accepts no writes`);
  }
  return violations;
}

/** Creates the falsifier that applies the named lie to the host's messages. It can read the state of all hosts. */
export function createHostFalsifier(
  host: Host,
  allHosts: readonly Host[],
  lie: LieName,
  rng: Rng,
): MessageFalsifier {
  const dependencies: LieDependencies = {
    self: host.id,
    sign: (bytes) => host.sign(bytes),
    rng,
    listMembers: () =>
      allHosts.map(({ id, core }) => ({
        id,
        root: core.state.getRoot(),
        lastSequence: core.state.vector.getLastSequence(id),
      })),
    getWallMs: () => host.getWallClockMs(),
    keyPrefix: 'liar/',
  };
  const createFalsifications = LIES[lie];
  return new MessageFalsifier(createFalsifications(dependencies));
}

/** Creates the hosts, makes the first few of them malicious, and starts all of them. */
function startCluster(world: World, trial: MaliciousMemberTrial, observer: HostObserver): readonly Host[] {
  const { seed, nodeCount, maliciousCount, lie } = trial;
  const hosts = createHosts(world, {
    seed,
    // Each host flushes its disk in 1 ms, and has an exact clock.
    hosts: Array.from({ length: nodeCount }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    // With the degree null, every host links with every other host.
    topology: createTopology(seed, nodeCount, null),
    // Messages are passed as objects instead of being encoded, which is faster.
    wire: false,
    // Only admitted nodes are members.
    core: { ...CORE_DEFAULTS, policy: { ...CORE_DEFAULTS.policy, admission: 'key' } },
    // No deliberate bug is switched on in the honest nodes.
    plantedBugs: {},
    observer,
    keepsEvents: false,
  });

  for (const host of hosts.slice(0, maliciousCount)) {
    const hostRng = createSeededRng(seed * 1_000 + host.number);
    host.falsifier = createHostFalsifier(host, hosts, lie, hostRng);
  }

  for (const host of hosts) host.start();
  return hosts;
}

/** Checks the acknowledgement count of each write against the honest disks that have stored its record. */
class AcknowledgementChecker implements HostObserver {
  readonly violations: string[] = [];
  readonly #maliciousCount: number;
  /** For each record id, the honest hosts that have ever had the record on disk. */
  readonly #hostsByRecordId = new Map<string, Set<Host>>();

  constructor(maliciousCount: number) {
    this.#maliciousCount = maliciousCount;
  }

  /** Is called whenever a host has flushed records to its disk. */
  onDurable(host: Host, storedRecords: readonly VerifiedRecord[]): void {
    const isMalicious = host.number < this.#maliciousCount;
    if (isMalicious) return;

    for (const { id } of storedRecords) {
      const hostsWithRecord = this.#hostsByRecordId.get(id) ?? new Set<Host>();
      hostsWithRecord.add(host);
      this.#hostsByRecordId.set(id, hostsWithRecord);
    }
  }

  /** Records a violation if fewer honest disks have the write than its acknowledgements imply. */
  checkWrite(key: string, recordId: string, ackCount: number): void {
    const honestCopies = this.#hostsByRecordId.get(recordId)?.size ?? 0;
    // Each malicious member may contribute one acknowledgement, whether or not it has stored the write.
    const minHonestCopies = ackCount - this.#maliciousCount;
    if (honestCopies < minHonestCopies) {
      this.violations.push(
        `${key} was acknowledged by ${ackCount} members, and was on ${honestCopies} honest disks`,
      );
    }
  }

  // The interface requires the following two methods, but this checker needs neither steps nor events.
  onStep(): void {}

  onEvent(): void {}
}

/**
 * Simulates the clients, and tracks which values each key may have. Each key has one client, which waits for the
 * response to its write before it writes again. A key must have the last accepted value, or a value sent after that.
 */
class Clients {
  readonly #honestHosts: readonly Host[];
  readonly #ackChecker: AcknowledgementChecker;
  readonly #rng: Rng;
  /** The values that each key may have. The value null means that the key does not exist. */
  readonly #allowedValuesByKey = new Map<string, ReadonlySet<string | null>>();

  constructor(honestHosts: readonly Host[], ackChecker: AcknowledgementChecker, rng: Rng) {
    this.#ackChecker = ackChecker;
    this.#honestHosts = honestHosts;
    this.#rng = rng;
  }

  /** Writes a new key on a random honest host. It may then overwrite or delete an existing key on the same host. */
  sendWrites(round: number): void {
    const host = pick(this.#rng, this.#honestHosts);
    if (!host.isUp) return;
    this.#write(host, `k${round}`, `${round}`);

    const existingKey = pick(this.#rng, [...this.#allowedValuesByKey.keys()]);
    const allowedValues = this.#allowedValuesByKey.get(existingKey);
    const valueOnHost = findValue(host, existingKey);

    // A key is changed only if its value is certain, and the host has that value. Otherwise the new write would
    // conflict with an earlier write, and either could win.
    const hasLatestValue =
      allowedValues?.size === 1 && valueOnHost !== null && allowedValues.has(valueOnHost);
    if (!hasLatestValue) return;

    const shouldDelete = this.#rng() < DELETE_PROBABILITY;
    this.#write(host, existingKey, shouldDelete ? null : `${round}`);
  }

  /** Returns a description of each value on an honest host that its key must not have. */
  listWrongValues(): readonly string[] {
    const descriptions: string[] = [];
    for (const [key, allowedValues] of this.#allowedValuesByKey) {
      for (const host of this.#honestHosts) {
        const value = findValue(host, key);
        if (allowedValues.has(value)) continue;

        const allowedText = [...allowedValues].join(' or ');
        descriptions.push(`host ${host.number} shows ${value} of ${key}, not ${allowedText}`);
      }
    }
    return descriptions;
  }

  /** Writes the key, or deletes it if the value is null. */
  #write(host: Host, key: string, value: string | null): void {
    // Until the response arrives, both the new value and the earlier values are allowed.
    const earlierValues = this.#allowedValuesByKey.get(key) ?? [null];
    this.#allowedValuesByKey.set(key, new Set([...earlierValues, value]));

    const handleOutcome = (outcome: WriteOutcome): void => {
      if (outcome.ok) {
        // The version of a write is the id of its record.
        const recordId = outcome.written[0]?.version ?? '';
        this.#ackChecker.checkWrite(key, recordId, outcome.acks);
      }

      // A write that has failed for lack of acknowledgements is still stored.
      const isStored = outcome.ok || outcome.reason === 'acks';
      if (isStored) this.#allowedValuesByKey.set(key, new Set([value]));
    };

    const requiredAcks = pick(this.#rng, REQUIRED_ACKS_CHOICES);
    const ackRequirement = requiredAcks === 1 ? null : { need: requiredAcks, timeoutMs: WRITE_TIMEOUT_MS };
    host.write([{ key, value }], handleOutcome, ackRequirement);
  }
}

/** Performs at most one random action: it changes the network, or kills, starts, backs up or restores a host. */
function injectOrHealFault(world: World, honestHosts: readonly Host[], backups: Map<Host, DiskImage>): void {
  const host = pick(world.rng, honestHosts);

  // The random number between 0 and 1 selects the action. Some numbers select no action.
  const roll = world.rng();
  if (roll < 0.1) {
    // Heal the network.
    world.decideDelivery = () => 'pass';
  } else if (roll < 0.17) {
    // Isolate the host.
    world.decideDelivery = (from, to) => (from === host.number || to === host.number ? 'drop' : 'pass');
  } else if (roll < 0.2) {
    // Cut the P2P transport between all hosts, so that only HTTP works.
    world.decideDelivery = (_from, _to, lung) => (lung === 'p2p' ? 'drop' : 'pass');
  } else if (roll < 0.25 && host.isUp) {
    host.kill();
  } else if (roll < 0.4 && !host.isUp) {
    host.start();
  } else if (roll > 0.8 && !backups.has(host)) {
    backups.set(host, host.createBackup());
  } else if (roll > 0.8 && isEveryRecordOnEveryDisk(honestHosts)) {
    restartFromBackup(host, backups);
  }
}

/** Occasionally lets a random malicious member forge records, and hands them to a random honest host as gossip. */
function maybeSpreadForgedRecords(
  rng: Rng,
  maliciousHosts: readonly Host[],
  honestHosts: readonly Host[],
): void {
  const sender = maliciousHosts[pickIntegerBelow(rng, maliciousHosts.length)];
  if (rng() >= FORGERY_PROBABILITY) return;

  const forgedRecords = sender?.falsifier?.forgeRecords(sender.disk.listRecords()) ?? [];
  // Like a real node, the receiver drops the records whose signatures are invalid.
  const verifiedRecords = forgedRecords.flatMap((record) => verifyRecord(record) ?? []);
  const receiver = pick(rng, honestHosts);
  receiver.injectRecords(verifiedRecords);
}

/** If this returns true, restoring one of the hosts from an old backup loses no data. */
function isEveryRecordOnEveryDisk(hosts: readonly Host[]): boolean {
  return hosts.every(({ isUp, disk }) => isUp && disk.isIdle) && haveEqualRoots(hosts);
}

function restartFromBackup(host: Host, backups: Map<Host, DiskImage>): void {
  host.kill();
  host.restore(backups.get(host) ?? host.createBackup());
  backups.delete(host);
  host.start();
}

/** Returns the key's value on the host, or null if the key does not exist or has been deleted. */
function findValue(host: Host, key: string): string | null {
  return host.core.state.get(key)?.winner.value ?? null;
}

/** Writes a new key on the host, and returns whether enough members have acknowledged the write in time. */
function tryFinalWrite(world: World, host: Host, requiredAcks: number): boolean {
  let hasSucceeded = false;
  const handleOutcome = (outcome: WriteOutcome): void => {
    hasSucceeded = outcome.ok;
  };

  const entry = { key: `last of ${host.number}`, value: '1' };
  host.write([entry], handleOutcome, { need: requiredAcks, timeoutMs: WRITE_TIMEOUT_MS });
  return world.runUntil(() => hasSucceeded, world.now + WRITE_TIMEOUT_MS);
}
