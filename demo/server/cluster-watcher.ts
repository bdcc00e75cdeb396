/**
 * Watches the nodes of the demo's cluster, and turns what they report into events for the demo's page. The watcher
 * polls each node's status a few times per second. It also follows the node's event stream, so that it notices at once
 * when a node switches between its P2P and HTTP transports.
 *
 * Status responses and events arrive over different connections, so a response can be older than events that arrived
 * before it. Such a response must not undo those events.
 */
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import { parseDatedEvent, parseSnapshot } from '../node-event-parser.ts';
import { readSse } from '../sse.ts';
import type { ViewEvent } from '../cluster-view.ts';
import type { LatticeEvent } from '../../node/protocol/events.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import type { NodeClients } from './node-clients.ts';
import { computePollDelayMs } from './load-limits.ts';
import { sleep } from './wait-helpers.ts';

/**
 * The poll interval for a small cluster, and thus how often the table of nodes is refreshed. The nodes of a large
 * cluster, and nodes that respond slowly, are polled less often.
 */
const BASE_POLL_INTERVAL_MS = 200;
/** How long to wait before reconnecting to an event stream that has ended. */
const RECONNECT_DELAY_MS = 250;

export interface WatcherDependencies {
  readonly cluster: RealCluster;
  readonly clients: NodeClients;
  readonly applyEvent: (event: ViewEvent) => void;
}

/** Watches all nodes until the signal is aborted, and resolves when all requests and streams have ended. */
export async function watchCluster(dependencies: WatcherDependencies, signal: AbortSignal): Promise<void> {
  const { nodes } = dependencies.cluster;
  for (const node of nodes) {
    dependencies.applyEvent({ type: 'node', at: Date.now(), node: node.name, url: node.url });
  }

  const watchers = nodes.map((node) => new NodeWatcher(node, dependencies));
  const loops = watchers.flatMap((watcher) => [watcher.pollStatus(signal), watcher.followEvents(signal)]);
  await Promise.all(loops);
}

/** What a node's event stream has delivered while a status request was in flight. */
interface StreamActivity {
  /** The events that change the node's choice of transport or its links. */
  readonly events: LatticeEvent[];
  /** Whether a new stream has begun, which always starts with a snapshot of the node's status. */
  hasReceivedSnapshot: boolean;
}

class NodeWatcher {
  readonly #node: LatticeNode;
  readonly #dependencies: WatcherDependencies;
  /**
   * The reachability that was last reported to the page. An event from a node that is `down` changes it to `unsure`,
   * which forces a new report after the next status request.
   */
  #reachability: 'up' | 'down' | 'unsure' = 'up';
  /**
   * The activity during the current status request, or null while no request is in flight. The handlers of the event
   * stream fill it in, and `pollStatus` reads it when the response arrives.
   */
  #activityDuringRequest: StreamActivity | null = null;

  constructor(node: LatticeNode, dependencies: WatcherDependencies) {
    this.#node = node;
    this.#dependencies = dependencies;
  }

  async pollStatus(signal: AbortSignal): Promise<void> {
    const { cluster, clients, applyEvent } = this.#dependencies;
    const node = this.#node;
    let reportedUrl = node.url;

    while (!signal.aborted) {
      if (node.url !== reportedUrl) {
        reportedUrl = node.url;
        applyEvent({ type: 'node', at: Date.now(), node: node.name, url: reportedUrl });
      }

      const activity: StreamActivity = { events: [], hasReceivedSnapshot: false };
      this.#activityDuringRequest = activity;
      const requestedAt = performance.now();
      const client = clients.getClient(node);
      const status = await client.fetchStatus().catch(() => null);
      this.#activityDuringRequest = null;
      if (signal.aborted) return;

      // If a snapshot has arrived in the meantime, the result of the request is ignored. That result may be older than
      // the snapshot, and may even come from the node's previous process.
      if (!activity.hasReceivedSnapshot) {
        this.#updateReachability(status === null ? 'down' : 'up');
        if (status !== null) {
          // The page gets the events that arrived meanwhile too, so that an older status does not undo them.
          applyEvent({ type: 'status', at: Date.now(), node: node.name, status, meanwhile: activity.events });
        }
      }

      const responseTimeMs = status === null ? 0 : performance.now() - requestedAt;
      const delayMs = computePollDelayMs(BASE_POLL_INTERVAL_MS, cluster.nodes.length, responseTimeMs);
      await sleep(delayMs, signal);
    }
  }

  /** Reads the node's stream of server-sent events, and reconnects whenever the stream ends. */
  async followEvents(signal: AbortSignal): Promise<void> {
    const { apiToken } = this.#dependencies.cluster;
    const headers = apiToken === null ? {} : { authorization: `Bearer ${apiToken}` };

    while (!signal.aborted) {
      try {
        const response = await fetch(`${this.#node.url}/api/lattice/events`, { headers, signal });
        if (response.ok && response.body !== null) {
          for await (const { name, data } of readSse(response.body)) {
            if (name === 'snapshot') this.#handleSnapshot(data);
            else this.#handleEvent(data);
          }
        }
      } catch {
        // The stream fails when its node goes down. The status requests detect and report that.
      }
      await sleep(RECONNECT_DELAY_MS, signal);
    }
  }

  /**
   * Handles the first message of a stream. A stream does not repeat earlier events, but its snapshot has their effects.
   */
  #handleSnapshot(json: string): void {
    const status = parseSnapshot(json);
    if (status === null) return;

    if (this.#activityDuringRequest !== null) this.#activityDuringRequest.hasReceivedSnapshot = true;
    this.#updateReachability('up');
    this.#dependencies.applyEvent({
      type: 'status',
      at: Date.now(),
      node: this.#node.name,
      status,
      beginsStream: true,
    });
  }

  #handleEvent(json: string): void {
    // A dated event is an event of the node together with its sequence number and time.
    const datedEvent = parseDatedEvent(json);
    if (datedEvent === null) return;

    if (isTransportOrLinkChange(datedEvent.event)) this.#activityDuringRequest?.events.push(datedEvent.event);
    if (this.#reachability === 'down') this.#reachability = 'unsure';
    this.#dependencies.applyEvent({
      type: 'lattice',
      at: Date.now(),
      node: this.#node.name,
      dated: datedEvent,
    });
  }

  /** Stores whether the node is reachable, and reports the value if it has changed. */
  #updateReachability(reachability: 'up' | 'down'): void {
    const hasChanged = reachability !== this.#reachability;
    this.#reachability = reachability;
    if (hasChanged) {
      this.#dependencies.applyEvent({
        type: 'reach',
        at: Date.now(),
        node: this.#node.name,
        reach: reachability,
      });
    }
  }
}

/** Returns whether the event changes the transport that the node uses or is forced to use, or the state of a link. */
function isTransportOrLinkChange({ type }: LatticeEvent): boolean {
  return type === 'mode' || type === 'forced' || type === 'peer';
}
