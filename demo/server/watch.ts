/**
 * Watches the nodes for the demo. It asks each node for its status a few times a second, and listens to its events in
 * between, so that it sees a change of lung at once.
 *
 * Answers and events come over different connections, so an answer can be older than the events that arrived before it.
 * Such an answer must not undo them.
 */
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import { parseDatedEvent, parseSnapshot } from '../wire.ts';
import { readSse } from '../sse.ts';
import type { ViewEvent } from '../view.ts';
import type { LatticeEvent } from '../../node/protocol/events.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import type { Clients } from './clients.ts';
import { pauseBetween } from './pace.ts';
import { pause } from './patience.ts';

/** As often as the table is drawn. Many or slow nodes are asked less often. */
const LOOK_EVERY_MS = 200;
const LISTEN_AGAIN_MS = 250;

export interface WatchModules {
  readonly cluster: RealCluster;
  readonly clients: Clients;
  readonly apply: (event: ViewEvent) => void;
}

/** Resolves when all requests and streams have ended after the signal. */
export async function watchCluster(modules: WatchModules, signal: AbortSignal): Promise<void> {
  const { nodes } = modules.cluster;
  for (const node of nodes) modules.apply({ type: 'node', at: Date.now(), node: node.name, url: node.url });
  const watches = nodes.map((node) => new NodeWatch(node, modules));
  await Promise.all(watches.flatMap((watch) => [watch.look(signal), watch.listen(signal)]));
}

/** What the stream has brought since a status was requested. */
interface Meanwhile {
  readonly events: LatticeEvent[];
  hasSnapshot: boolean;
}

class NodeWatch {
  readonly #node: LatticeNode;
  readonly #modules: WatchModules;
  /** `unsure`: an event has arrived from a node that was down, so the next request must report its outcome */
  #reach: 'up' | 'down' | 'unsure' = 'up';
  /** null: no request is running */
  #meanwhile: Meanwhile | null = null;

  constructor(node: LatticeNode, modules: WatchModules) {
    this.#node = node;
    this.#modules = modules;
  }

  async look(signal: AbortSignal): Promise<void> {
    const { cluster, clients, apply } = this.#modules;
    const node = this.#node;
    let url = node.url;
    while (!signal.aborted) {
      if (node.url !== url) {
        url = node.url;
        apply({ type: 'node', at: Date.now(), node: node.name, url });
      }
      const meanwhile: Meanwhile = { events: [], hasSnapshot: false };
      this.#meanwhile = meanwhile;
      const askedAt = performance.now();
      const status = await clients
        .to(node)
        .status()
        .catch(() => null);
      this.#meanwhile = null;
      if (signal.aborted) return;
      // A new stream has told everything. The answer or the failure may be older, even of the process before.
      if (!meanwhile.hasSnapshot) {
        this.#reached(status === null ? 'down' : 'up');
        if (status !== null)
          apply({ type: 'status', at: Date.now(), node: node.name, status, meanwhile: meanwhile.events });
      }
      const tookMs = status === null ? 0 : performance.now() - askedAt;
      await pause(pauseBetween(LOOK_EVERY_MS, cluster.nodes.length, tookMs), signal);
    }
  }

  async listen(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const stream = await fetch(`${this.#node.url}/api/lattice/events`, { signal });
        if (stream.ok && stream.body !== null) {
          for await (const { name, data } of readSse(stream.body)) {
            if (name === 'snapshot') this.#takeSnapshot(data);
            else this.#takeEvent(data);
          }
        }
      } catch {
        // A stream ends with its node. The status requests notice which nodes are down.
      }
      await pause(LISTEN_AGAIN_MS, signal);
    }
  }

  /** A stream does not repeat earlier events. Its snapshot has their result. */
  #takeSnapshot(text: string): void {
    const status = parseSnapshot(text);
    if (status === null) return;
    if (this.#meanwhile !== null) this.#meanwhile.hasSnapshot = true;
    this.#reached('up');
    this.#modules.apply({
      type: 'status',
      at: Date.now(),
      node: this.#node.name,
      status,
      beginsStream: true,
    });
  }

  #takeEvent(text: string): void {
    const dated = parseDatedEvent(text);
    if (dated === null) return;
    if (isChangeOfContact(dated.event)) this.#meanwhile?.events.push(dated.event);
    if (this.#reach === 'down') this.#reach = 'unsure';
    this.#modules.apply({ type: 'lattice', at: Date.now(), node: this.#node.name, dated });
  }

  /** Reports that the node is down, or that it is back. */
  #reached(reach: 'up' | 'down'): void {
    const isNews = reach !== this.#reach;
    this.#reach = reach;
    if (isNews) this.#modules.apply({ type: 'reach', at: Date.now(), node: this.#node.name, reach });
  }
}

function isChangeOfContact({ type }: LatticeEvent): boolean {
  return type === 'mode' || type === 'forced' || type === 'peer';
}
