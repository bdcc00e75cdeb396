/**
 * Writes a new key at a fixed interval, rotating over the nodes, and records when each became readable on every
 * connected node. A node is read when it reports a new root, so a write costs about one read per node. Nodes report
 * roots only every 100 ms; `readClosely` gives finer times.
 */
import http from 'node:http';
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import type { Watches } from './watch.ts';

/** Times in ms since the epoch. */
export interface ProbeWrite {
  readonly key: string;
  readonly writer: string;
  readonly ackedAt: number;
  /** by reader; null: not yet */
  readonly seenAt: ReadonlyMap<string, number | null>;
}

interface PendingWrite extends ProbeWrite {
  readonly seenAt: Map<string, number | null>;
  /** by reader: the last time the write was known to be absent (not yet written, or a read missed it) */
  readonly absentAt: Map<string, number>;
}

interface WriteProbeOptions {
  readonly everyMs: number;
  readonly apiToken: string | null;
}

/** Fallback poll interval, in case a root change between two reads goes unnoticed. */
const POLL_EVERY_MS = 50;
const CLOSELY_MS = 2;
const ANSWER_LIMIT_MS = 3_000;

export class WriteProbe {
  readonly #nodes: ReadonlyMap<string, LatticeNode>;
  readonly #watches: Watches;
  readonly #options: WriteProbeOptions;
  readonly #agents = new Map<string, http.Agent>();
  /** by reader: the writes not yet seen there, oldest first */
  readonly #unseen = new Map<string, PendingWrite[]>();
  readonly #reading = new Set<string>();
  readonly #readAgain = new Set<string>();
  readonly #timers: readonly NodeJS.Timeout[];
  readonly #writes: ProbeWrite[] = [];
  #connected: readonly string[];
  #writers: readonly string[] = [];
  #turn = 0;
  #count = 0;
  #refused = 0;

  constructor(nodes: readonly LatticeNode[], watches: Watches, options: WriteProbeOptions) {
    this.#nodes = new Map(nodes.map((node) => [node.name, node]));
    this.#watches = watches;
    this.#options = options;
    this.#connected = nodes.map(({ name }) => name);
    for (const { name } of nodes) {
      this.#agents.set(name, new http.Agent({ keepAlive: true, maxSockets: 8 }));
      this.#unseen.set(name, []);
    }
    watches.onChange(({ name }) => void this.#read(name));
    this.#timers = [
      setInterval(() => this.#writeNext(), options.everyMs),
      setInterval(() => this.#readEverywhere(POLL_EVERY_MS), POLL_EVERY_MS),
    ];
  }

  /** acknowledged so far */
  get writes(): readonly ProbeWrite[] {
    return this.#writes;
  }

  /** periodic writes that were not acknowledged */
  get refused(): number {
    return this.#refused;
  }

  /** Sets the nodes that take turns to write, and those that must see the writes. Other nodes are no longer read. */
  rotate(writers: readonly string[], connected: readonly string[]): void {
    this.#writers = writers;
    this.#connected = connected;
    for (const [name, writes] of this.#unseen) if (!connected.includes(name)) writes.length = 0;
  }

  pause(): void {
    this.#writers = [];
  }

  /**
   * Repeats missed reads at short intervals. Not for use under a fault: it would load the node that is cut off.
   *
   * @returns a function that stops it
   */
  readClosely(): () => void {
    const timer = setInterval(() => this.#readEverywhere(0), CLOSELY_MS);
    return () => clearInterval(timer);
  }

  /** Whether everything acknowledged is seen by all that must see it. */
  get allSeen(): boolean {
    return [...this.#unseen.values()].every((writes) => writes.length === 0);
  }

  /** @returns null when it was not acknowledged */
  async write(writer: string): Promise<ProbeWrite | null> {
    this.#count += 1;
    const invokedAt = Date.now();
    const key = `bench/${String(this.#count).padStart(7, '0')}`;
    const status = await this.#request(writer, 'PUT', key, JSON.stringify({ value: this.#count }));
    if (status !== 200 && status !== 201) return null;
    const readers = this.#connected.includes(writer) ? this.#connected.filter((name) => name !== writer) : [];
    const write: PendingWrite = {
      key,
      writer,
      ackedAt: Date.now(),
      seenAt: new Map(readers.map((name) => [name, null])),
      absentAt: new Map(readers.map((name) => [name, invokedAt])),
    };
    this.#writes.push(write);
    for (const name of readers) {
      this.#unseen.get(name)?.push(write);
      void this.#read(name);
    }
    return write;
  }

  close(): void {
    for (const timer of this.#timers) clearInterval(timer);
    for (const agent of this.#agents.values()) agent.destroy();
  }

  #writeNext(): void {
    const writer = this.#writers[this.#turn++ % Math.max(1, this.#writers.length)];
    if (writer === undefined) return;
    void this.write(writer).then((write) => {
      if (write === null) this.#refused += 1;
      this.#watches.recheck();
    });
  }

  #readEverywhere(ageMs: number): void {
    const before = Date.now() - ageMs;
    for (const [name, writes] of this.#unseen)
      if (writes[0] !== undefined && writes[0].ackedAt < before) void this.#read(name);
  }

  /** Asks a reader for the oldest unseen write of each writer, and moves on to the next if the reader has it. */
  async #read(reader: string): Promise<void> {
    this.#readAgain.add(reader);
    if (this.#reading.has(reader)) return;
    this.#reading.add(reader);
    while (this.#readAgain.delete(reader)) {
      const writes = this.#unseen.get(reader) ?? [];
      const lagging = new Set<string>();
      for (const write of writes.slice()) {
        if (lagging.has(write.writer) || !writes.includes(write)) continue;
        const askedAt = Date.now();
        const status = await this.#request(reader, 'GET', write.key);
        if (status === 404) write.absentAt.set(reader, askedAt);
        if (status === 200) {
          write.seenAt.set(reader, this.#readableSince(reader, write));
          if (writes.includes(write)) writes.splice(writes.indexOf(write), 1);
        } else lagging.add(write.writer);
      }
    }
    this.#reading.delete(reader);
    this.#watches.recheck();
  }

  /** The time of the reader's last root change, or now if the write was still absent after that change. */
  #readableSince(reader: string, write: PendingWrite): number {
    const changedAt = this.#watches.all.find(({ name }) => name === reader)?.root.at ?? 0;
    return changedAt >= (write.absentAt.get(reader) ?? 0) ? changedAt : Date.now();
  }

  /** @returns the status; null without an answer */
  async #request(name: string, method: 'GET' | 'PUT', key: string, body?: string): Promise<number | null> {
    const node = this.#nodes.get(name);
    const agent = this.#agents.get(name);
    if (node?.state !== 'running' || agent === undefined) return null;
    const url = `${node.url}/api/lattice/state/${encodeURIComponent(key)}`;
    const { apiToken } = this.#options;
    const headers = {
      ...(apiToken === null ? {} : { authorization: `Bearer ${apiToken}` }),
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    };
    return new Promise((resolve) => {
      const request = http.request(url, { method, agent, headers, timeout: ANSWER_LIMIT_MS }, (response) => {
        response.resume();
        response.once('close', () => resolve(response.statusCode ?? null));
      });
      request.once('timeout', () => request.destroy());
      request.once('error', () => resolve(null));
      request.end(body);
    });
  }
}

/**
 * How long a write stayed unseen on the node that saw it last.
 * @param now used as the time for nodes that have not seen it yet
 */
export function unseenMs(write: ProbeWrite, now: number): number {
  return Math.max(0, ...[...write.seenAt.values()].map((at) => (at ?? now) - write.ackedAt));
}
