/**
 * Detects other processes with this node's identity. They appear when a state directory is copied, or when a machine is
 * restored beside its original. Both nodes then write under the same sequence numbers. Each process draws a random
 * instance id when it starts and sends it with every request and answer. A member that hears two instances of one
 * identity tells each about the other.
 *
 * Hearing of an instance proves nothing, because it may have just been killed. Proof is a statement signed with the
 * identity's own key: "I am instance X since T, and I have heard of instance Y". Only a process that held the key after
 * Y had started can sign it. So when Y receives the statement, it knows that another process is alive. Neither a
 * restart nor a replayed packet can produce that. The process that started later stops writing. Both decide from the
 * signed start times, so they agree.
 *
 *   aethel-holder   of the sender: instance, since [, over, signature]…
 *   aethel-twins    other instances of the receiver's identity that the sender heard of: the same, separated by commas
 */
import type { Clock } from '../../ports.ts';
import { publicKeyOf, type NodeId } from '../../protocol/ids.ts';
import { verifySignature } from '../../protocol/state/signature.ts';

export const HOLDER_HEADER = 'aethel-holder';
export const TWINS_HEADER = 'aethel-twins';

/** Another live process with the identity of `peer`, which may be this node's own identity. */
export interface DuplicateProcess {
  readonly peer: NodeId;
  readonly instance: string;
  /** when it started, ms since the epoch by its own clock */
  readonly sinceMs: number;
  /** it has this node's own identity and started before this process */
  readonly isOlder: boolean;
}

export interface DuplicateIdModules {
  readonly self: NodeId;
  /** id of this process: 16 random bytes, hex */
  readonly instance: string;
  /** when it started, ms since the epoch */
  readonly sinceMs: number;
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** Headers to add to a request or an answer. */
export type HolderHeaders = Readonly<Record<string, string>>;

/** A signed statement of one instance that it heard of the instance `over`. */
interface Statement {
  readonly over: string;
  /** hex */
  readonly signature: string;
}

interface Announcement {
  readonly instance: string;
  readonly sinceMs: number;
  readonly statements: readonly Statement[];
}

interface Instance {
  sinceMs: number;
  heardAt: number;
  /** signatures of this instance, by the instance that each one names */
  readonly statements: Map<string, string>;
  /** this instance is already reported as a twin of another one */
  isReported: boolean;
}

type Instances = Map<string, Instance>;

/** An instance that was silent for this long is no longer passed on, ms: two and a half warm polls. A guess. */
const FRESH_MS = 30_000;
/** Instances remembered of one identity. An honest cluster never has more. */
const INSTANCES_MAX = 4;
/** Limits: identities remembered, and characters of a header, beyond which it is ignored. */
const PEERS_MAX = 1_024;
const HEADER_CHARACTERS_MAX = 4_096;

/** One for each process; the client and the server side of the HTTP lung share it. */
export class DuplicateIdDetector {
  readonly #modules: DuplicateIdModules;
  readonly #peers = new Map<NodeId, Instances>();
  /** when a twin among these instances was last reported; ms, monotonic */
  readonly #reportedAt = new WeakMap<Instances, number>();
  readonly #own: Announcement;
  /** other instances of our own identity, each with our statement about it */
  readonly #others: Instances = new Map();
  /** those of them that proved to hold our key */
  readonly #proven = new Set<string>();
  #onNews: (peer: NodeId) => void = () => undefined;
  #onTwin: (twin: DuplicateProcess) => void = () => undefined;

  constructor(modules: DuplicateIdModules) {
    this.#modules = modules;
    this.#own = { instance: modules.instance, sinceMs: modules.sinceMs, statements: [] };
  }

  /**
   * @param onNews called when this member, or another process with our identity, should be probed at once to get news
   */
  listen(onNews: (peer: NodeId) => void, onTwin: (twin: DuplicateProcess) => void): void {
    this.#onNews = onNews;
    this.#onTwin = onTwin;
  }

  /** @param peer the receiver; null when it is not known */
  headersFor(peer: NodeId | null): HolderHeaders {
    const statements = [...this.#fresh(this.#others)].map(([over]) => ({
      over,
      signature: this.#sign(over),
    }));
    const own = { [HOLDER_HEADER]: textOf({ ...this.#own, statements }) };
    const known = peer === null || peer === this.#modules.self ? undefined : this.#peers.get(peer);
    if (known === undefined || known.size < 2) return own;
    const twins = [...this.#fresh(known)].map(([instance, { sinceMs, statements: given }]) =>
      textOf({
        instance,
        sinceMs,
        statements: [...given].map(([over, signature]) => ({ over, signature })),
      }),
    );
    return twins.length < 2 ? own : { ...own, [TWINS_HEADER]: twins.join(',') };
  }

  /**
   * Reads the headers of a request or an answer.
   *
   * @param holder value of `aethel-holder`, and `twins` of `aethel-twins`; '' when absent
   * @returns whether the sender is another process with our own identity
   */
  onHeaders(member: NodeId, holder: string, twins: string): boolean {
    const { self, instance } = this.#modules;
    const [sender] = announcementsIn(holder);
    const isTwin = member === self && sender !== undefined && sender.instance !== instance;
    let isNews = announcementsIn(twins)
      .map((announced) => this.#onOtherHolder(announced))
      .includes(true);
    if (isTwin) isNews = this.#onOtherHolder(sender) || isNews;
    else if (member !== self && sender !== undefined) isNews = this.#onPeer(member, sender) || isNews;
    if (isNews) this.#onNews(member);
    return isTwin;
  }

  #onPeer(peer: NodeId, announced: Announcement): boolean {
    const known = this.#peers.get(peer) ?? this.#remember(peer);
    const { entry, isNew } = this.#record(known, announced);
    let isNews = isNew && [...this.#fresh(known)].length > 1;
    for (const { over, signature } of announced.statements) {
      const other = known.get(over);
      if (other === undefined || entry.statements.get(over) === signature) continue;
      if (!this.#isSigned(peer, announced, over, signature)) continue;
      entry.statements.set(over, signature);
      isNews = true;
      // Two statements prove that each was alive after the other had started. A single one may come from a process that
      // was told about its own previous run.
      if (!other.statements.has(announced.instance) || (entry.isReported && other.isReported)) continue;
      entry.isReported = true;
      other.isReported = true;
      // A member can invent any number of its own twins, and each report is a warning in the log.
      if (entry.heardAt - (this.#reportedAt.get(known) ?? -Infinity) <= FRESH_MS) continue;
      this.#reportedAt.set(known, entry.heardAt);
      this.#onTwin({ peer, instance: announced.instance, sinceMs: announced.sinceMs, isOlder: false });
    }
    return isNews;
  }

  /** A sender claims that this instance has our own identity. */
  #onOtherHolder(announced: Announcement): boolean {
    const { self, instance } = this.#modules;
    if (announced.instance === instance) return false;
    const { isNew } = this.#record(this.#others, announced);
    const proof = announced.statements.find(({ over }) => over === instance);
    if (proof === undefined || this.#proven.has(announced.instance)) return isNew;
    if (!this.#isSigned(self, announced, instance, proof.signature)) return isNew;
    this.#proven.add(announced.instance);
    this.#onTwin({
      peer: self,
      instance: announced.instance,
      sinceMs: announced.sinceMs,
      isOlder: isOlder(announced, this.#own),
    });
    return true;
  }

  #record(
    known: Instances,
    { instance, sinceMs }: Announcement,
  ): { readonly entry: Instance; readonly isNew: boolean } {
    const heardAt = this.#modules.clock.monotonicMs();
    const before = known.get(instance);
    const isNew = before === undefined || heardAt - before.heardAt > FRESH_MS;
    const entry = before ?? { sinceMs, heardAt, statements: new Map<string, string>(), isReported: false };
    known.delete(instance);
    entry.heardAt = heardAt;
    const [longestUnheard] = known.keys();
    if (known.size >= INSTANCES_MAX && longestUnheard !== undefined) {
      known.delete(longestUnheard);
      // Otherwise the statements would pile up, and receivers ignore an instance that has too many.
      for (const { statements } of [entry, ...known.values()]) statements.delete(longestUnheard);
    }
    known.set(instance, entry);
    return { entry, isNew };
  }

  #remember(peer: NodeId): Instances {
    const [oldest] = this.#peers.keys();
    if (this.#peers.size >= PEERS_MAX && oldest !== undefined) this.#peers.delete(oldest);
    const known: Instances = new Map();
    this.#peers.set(peer, known);
    return known;
  }

  *#fresh(known: Instances): Iterable<[string, Instance]> {
    const now = this.#modules.clock.monotonicMs();
    for (const [instance, entry] of known) if (now - entry.heardAt <= FRESH_MS) yield [instance, entry];
  }

  /** Signs once per instance and keeps the signature. */
  #sign(over: string): string {
    const entry = this.#others.get(over);
    const known = entry?.statements.get(over);
    if (known !== undefined) return known;
    const { self, sign } = this.#modules;
    const signature = Buffer.from(sign(statementOf(self, this.#own, over))).toString('hex');
    entry?.statements.set(over, signature);
    return signature;
  }

  #isSigned(peer: NodeId, announced: Announcement, over: string, signature: string): boolean {
    return verifySignature(
      Buffer.from(signature, 'hex'),
      statementOf(peer, announced, over),
      publicKeyOf(peer),
    );
  }
}

/** Which of two processes started first. When the times are equal, the smaller instance id decides, so both agree. */
function isOlder(one: Announcement, other: Announcement): boolean {
  return one.sinceMs === other.sinceMs ? one.instance < other.instance : one.sinceMs < other.sinceMs;
}

/** The signed text. */
function statementOf(id: NodeId, { instance, sinceMs }: Announcement, over: string): Uint8Array {
  return Buffer.from(`aethel/holder/v1\n${id}\n${instance}\n${sinceMs}\n${over}`);
}

function textOf({ instance, sinceMs, statements }: Announcement): string {
  return [instance, sinceMs, ...statements.flatMap(({ over, signature }) => [over, signature])].join(' ');
}

const INSTANCE = /^[0-9a-f]{32}$/;
const SINCE = /^[0-9]{1,15}$/;
const SIGNATURE = /^[0-9a-f]{128}$/;

/** @returns the instances in a header; none when it is malformed */
function announcementsIn(header: string): readonly Announcement[] {
  if (header === '' || header.length > HEADER_CHARACTERS_MAX) return [];
  const all = header.split(',').map(announcementOf);
  return all.length > INSTANCES_MAX ? [] : all.filter((announced) => announced !== null);
}

function announcementOf(text: string): Announcement | null {
  const [instance = '', since = '', ...rest] = text.trim().split(' ');
  if (!INSTANCE.test(instance) || !SINCE.test(since) || rest.length > 2 * INSTANCES_MAX) return null;
  const statements: Statement[] = [];
  for (let at = 0; at < rest.length; at += 2) {
    const [over = '', signature = ''] = rest.slice(at, at + 2);
    if (!INSTANCE.test(over) || !SIGNATURE.test(signature)) return null;
    statements.push({ over, signature });
  }
  return { instance, sinceMs: Number(since), statements };
}
