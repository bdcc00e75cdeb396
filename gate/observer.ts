/**
 * Polls the status of every running node and records every change. Failover times are read from these records.
 */
import type { History, Time } from 'aethel-chaos/plugin';
import { getErrorMessage } from './util/errors.ts';
import type { StatusResponse } from '../node/http/schemas.ts';
import type { NodeClient } from './cluster/client.ts';
import type { Member } from './member.ts';
import { OBSERVED } from './observations.ts';

export interface Observation {
  readonly at: number;
  readonly status: StatusResponse;
  /** peers that the node counts as alive or suspect */
  readonly p2pUp: number;
  readonly httpUp: number;
  /** peers counted as alive */
  readonly p2pAlive: number;
  /** when the node first reported this mode */
  readonly modeSince: number;
}

interface ObserverOptions {
  readonly everyMs: number;
  readonly time: Time;
}

export class Observer {
  /** between two polls of a node */
  everyMs: number;
  readonly #members: readonly Member[];
  readonly #history: History;
  readonly #options: ObserverOptions;
  readonly #latest = new Map<string, Observation>();
  #running = false;
  #loops: readonly Promise<void>[] = [];

  constructor(members: readonly Member[], history: History, options: ObserverOptions) {
    this.#members = members;
    this.#history = history;
    this.#options = options;
    this.everyMs = options.everyMs;
  }

  start(): void {
    this.#running = true;
    this.#loops = this.#members.map((member) => this.#watch(member));
  }

  async stop(): Promise<void> {
    this.#running = false;
    await Promise.all(this.#loops);
  }

  /** The last answer of a node; null before the first, and while it does not answer. */
  latest(name: string): Observation | null {
    return this.#latest.get(name) ?? null;
  }

  async #watch({ node, client }: Member): Promise<void> {
    let noted = '';
    while (this.#running) {
      const next = this.#options.time.wait(this.everyMs);
      const said = node.state === 'stopped' ? 'it is stopped' : await this.#ask(node.name, client);
      if (typeof said === 'string') this.#latest.delete(node.name);
      const text =
        typeof said === 'string'
          ? said
          : `${said.status.sync_mode} ${said.status.forced_mode} ${said.p2pUp} ${said.httpUp}`;
      if (text !== noted) {
        noted = text;
        if (typeof said === 'string') this.#history.add(OBSERVED.unreachable.op(said, node.name));
        else {
          const { status, p2pUp, httpUp } = said;
          this.#history.add(
            OBSERVED.status.op(
              { mode: status.sync_mode, forced: status.forced_mode, p2pUp, httpUp },
              node.name,
            ),
            said.at,
          );
        }
      }
      await next;
    }
  }

  async #ask(name: string, client: NodeClient): Promise<Observation | string> {
    try {
      const status = await client.status();
      const at = this.#history.now();
      const before = this.#latest.get(name);
      const observation: Observation = {
        at,
        status,
        modeSince: before?.status.sync_mode === status.sync_mode ? before.modeSince : at,
        p2pUp: status.peers.filter((peer) => isUp(peer.p2p.state)).length,
        httpUp: status.peers.filter((peer) => isUp(peer.http.state)).length,
        p2pAlive: status.peers.filter((peer) => peer.p2p.state === 'alive').length,
      };
      this.#latest.set(name, observation);
      return observation;
    } catch (error) {
      return getErrorMessage(error);
    }
  }
}

function isUp(state: string): boolean {
  return state === 'alive' || state === 'suspect';
}
