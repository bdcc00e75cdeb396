/** The demo's real server and page without nodes. A test sets the state that the page shows. */
import { randomUUID } from 'node:crypto';
import { buildPage } from '../build.ts';
import type { Command } from '../room/commands.ts';
import type { RoomEvent, RoomView } from '../room/model.ts';
import { createEmptyRoomView, reduceRoom } from '../room/reducer.ts';
import { EventFeed } from '../server/event-feed.ts';
import { createRoomApp, listenOnFirstFreePort } from '../server/server.ts';
import type { RoomServer } from '../server/server.ts';

/** These files of this folder stand for the evidence packs of a tour. */
export const STAGED_PACK_FILES = ['layout.ts', 'scenes.ts'] as const;
/** The page counts as out of date unless the server sends something regularly. */
const HEARTBEAT_INTERVAL_MS = 500;

export class StagedRoom {
  view: RoomView = createEmptyRoomView(Date.now(), 'processes');
  /** The commands that pages have sent, oldest first. They have no effect. */
  readonly commands: Command[] = [];
  /** The error with which commands fail, or null if they succeed. */
  commandError: Error | null = null;
  #feed = new EventFeed(() => this.view);
  #server: RoomServer | null = null;
  #port = 0;
  #heartbeatTimer: NodeJS.Timeout | undefined;

  get url(): string {
    return `http://127.0.0.1:${this.#port}/`;
  }

  /** Starts the server with a new token. After a stop, it uses the same port again. */
  async start(): Promise<void> {
    const execute = async (command: Command): Promise<void> => {
      this.commands.push(command);
      if (this.commandError !== null) throw this.commandError;
    };
    this.#feed = new EventFeed(() => this.view);
    const app = createRoomApp(
      {
        pageFiles: await buildPage(),
        feed: this.#feed,
        handlers: {
          execute,
          evidencePackPaths: STAGED_PACK_FILES.map((name) => `${import.meta.dirname}/${name}`),
        },
      },
      { token: randomUUID(), allowedHosts: [] },
    );
    this.#server = await listenOnFirstFreePort(app, '127.0.0.1', [this.#port]);
    this.#port = this.#server.port;

    // This event changes nothing, so the scene stays as it is.
    const sendHeartbeat = (): void => this.apply({ type: 'runningCommands', at: 0, runningCommands: [] });
    this.#heartbeatTimer = setInterval(sendHeartbeat, HEARTBEAT_INTERVAL_MS);
  }

  async stop(): Promise<void> {
    clearInterval(this.#heartbeatTimer);
    this.#feed.close();
    await this.#server?.close();
    this.#server = null;
  }

  apply(...events: readonly RoomEvent[]): void {
    for (const event of events) {
      this.view = reduceRoom(this.view, event);
      this.#feed.append(event);
    }
  }

  /** Replaces the state. A page gets the new state when it connects next. */
  reset(events: readonly RoomEvent[]): void {
    this.view = events.reduce(reduceRoom, createEmptyRoomView(Date.now(), 'processes'));
    this.commands.length = 0;
    this.commandError = null;
  }
}

/** Creates the events of a healthy cluster, in which all nodes have this root. */
export function createClusterEvents(names: readonly string[], root: string): readonly RoomEvent[] {
  return names.flatMap((name): RoomEvent[] => {
    const peers = names
      .filter((other) => other !== name)
      .map((other) => ({ peer_id: other, p2p: { state: 'alive' }, http: { state: 'alive' } }) as const);
    const status = {
      peer_id: name,
      sync_mode: 'P2P',
      forced_mode: null,
      merkle_root: root as never,
      state_size: 0,
      peers,
    } as const;
    return [
      { type: 'node', at: Date.now(), node: name, url: 'http://127.0.0.1:1' },
      { type: 'status', at: Date.now(), node: name, status },
    ];
  });
}
