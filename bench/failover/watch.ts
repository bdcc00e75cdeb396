/**
 * Follows the state of five nodes through their event streams. Every change carries the node's own timestamp, so no
 * polling is needed and the measurement costs almost nothing. A stream is reopened when its node restarts.
 */
import http from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import { readSse } from '../../demo/sse.ts';
import { parseDatedEvent } from '../../demo/wire.ts';
import { StatusResponse } from '../../node/http/schemas.ts';
import type { DatedEvent, LinkState, SyncMode } from '../../node/protocol/events.ts';

/** A value, and since when: ms since the epoch, by the node's clock, which is the machine's. */
interface Since<T> {
  readonly value: T;
  readonly at: number;
}

const LISTEN_AGAIN_MS = 20;

export class Watch {
  readonly node: LatticeNode;
  /** peer id; empty until it was heard */
  id = '';
  mode: Since<SyncMode> = { value: 'NONE', at: 0 };
  root: Since<string> = { value: '', at: 0 };
  /** P2P links, by peer id */
  readonly links = new Map<string, Since<LinkState>>();
  /** oldest first, since the watch began */
  readonly events: DatedEvent[] = [];
  readonly #changed: (watch: Watch) => void;

  constructor(node: LatticeNode, changed: (watch: Watch) => void) {
    this.node = node;
    this.#changed = changed;
  }

  get name(): string {
    return this.node.name;
  }

  /** The events at or after `from`. */
  eventsSince(from: number): readonly DatedEvent[] {
    return this.events.filter((dated) => dated.at >= from);
  }

  /** Resolves once the signal aborts. */
  async listen(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // Ignore a broken stream: the next one starts with a fresh snapshot.
      if (this.node.state === 'running') await this.#read(signal).catch(() => undefined);
      await delay(LISTEN_AGAIN_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  async #read(signal: AbortSignal): Promise<void> {
    for await (const message of readSse(await open(`${this.node.url}/api/lattice/events`, signal))) {
      const dated = parseDatedEvent(message.data);
      if (dated !== null) this.#apply(dated);
      else if (message.name === 'snapshot') this.#reset(StatusResponse.parse(JSON.parse(message.data)));
      this.#changed(this);
    }
  }

  #reset(status: StatusResponse): void {
    const now = Date.now();
    this.id = status.peer_id;
    this.mode = { value: status.sync_mode, at: status.mode_since };
    this.root = { value: status.merkle_root, at: now };
    this.links.clear();
    for (const { peer_id: peer, p2p } of status.peers) this.links.set(peer, { value: p2p.state, at: now });
  }

  #apply(dated: DatedEvent): void {
    this.events.push(dated);
    const { at, event } = dated;
    if (event.type === 'mode') this.mode = { value: event.to, at };
    if (event.type === 'root') this.root = { value: event.root, at };
    if (event.type === 'peer' && event.lung === 'p2p') this.links.set(event.peer, { value: event.to, at });
  }
}

async function open(url: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
  return new Promise((resolve, reject) => {
    http
      .get(url, { agent: false, signal }, (response) => {
        if (response.statusCode === 200) resolve(response as AsyncIterable<Uint8Array>);
        else {
          response.destroy();
          reject(new Error(`${url}: ${response.statusCode}`));
        }
      })
      .on('error', reject);
  });
}

/** The watches of all nodes, and the callers that wait for a condition on them. */
export class Watches {
  readonly all: readonly Watch[];
  readonly #waiting = new Set<() => void>();
  readonly #listeners = new Set<(watch: Watch) => void>();
  readonly #signal: AbortSignal;

  constructor(nodes: readonly LatticeNode[], signal: AbortSignal) {
    this.#signal = signal;
    this.all = nodes.map((node) => new Watch(node, (watch) => this.#changed(watch)));
  }

  get names(): readonly string[] {
    return this.all.map(({ name }) => name);
  }

  async listen(): Promise<void> {
    await Promise.all(this.all.map((watch) => watch.listen(this.#signal)));
  }

  /** Called at every event of every node. */
  onChange(listener: (watch: Watch) => void): void {
    this.#listeners.add(listener);
  }

  /** Re-checks the pending conditions, for changes that come without an event. */
  recheck(): void {
    for (const check of this.#waiting) check();
  }

  /** Resolves whether it became true in time. Throws the signal's reason. */
  async until(condition: () => boolean, limitMs: number): Promise<boolean> {
    this.#signal.throwIfAborted();
    const held = await new Promise<boolean>((resolve) => {
      const end = (result: boolean): void => {
        clearTimeout(timer);
        this.#waiting.delete(check);
        this.#signal.removeEventListener('abort', giveUp);
        resolve(result);
      };
      const check = (): void => {
        if (condition()) end(true);
      };
      const giveUp = (): void => end(false);
      const timer = setTimeout(giveUp, limitMs);
      this.#waiting.add(check);
      this.#signal.addEventListener('abort', giveUp);
      check();
    });
    this.#signal.throwIfAborted();
    return held;
  }

  #changed(watch: Watch): void {
    for (const listener of this.#listeners) listener(watch);
    this.recheck();
  }
}

/** Whether all nodes are in P2P mode, have live P2P links with each other, and have one root. */
export function isSteady(all: readonly Watch[]): boolean {
  return (
    new Set(all.map(({ root }) => root.value)).size === 1 &&
    all.every(({ mode }) => mode.value === 'P2P') &&
    all.every((watch) =>
      all.every((other) => watch === other || watch.links.get(other.id)?.value === 'alive'),
    )
  );
}
