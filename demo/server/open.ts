/** Serves the control room of a running cluster until the signal. */
import { randomBytes } from 'node:crypto';
import type { PageFiles } from '../build.ts';
import type { DemoWords } from './demo-words.ts';
import { Feed } from './feed.ts';
import { Room } from './room.ts';
import type { RoomModules } from './room.ts';
import { listenOn, roomApp } from './server.ts';

export interface PageOptions {
  readonly words: DemoWords;
  readonly print: (line: string) => void;
  readonly page: PageFiles;
  /** null: the usual one, or one of the next that is free */
  readonly port: number | null;
  /** the interface to listen on: 127.0.0.1, except in a container, whose port is published on the host's 127.0.0.1 */
  readonly host: string;
  /** names under which a browser may reach it, besides those of loopback */
  readonly allowedHosts: readonly string[];
}

const PORT = 7000;
const PORTS_TRIED = 20;

/** Serves the page. Resolves after the signal. Throws if no port is free. */
export async function openRoom(
  modules: RoomModules,
  options: PageOptions,
  signal: AbortSignal,
): Promise<void> {
  const { page, words, print } = options;
  const token = randomBytes(24).toString('base64url');
  const feed: Feed = new Feed(() => room.view);
  const room = new Room(modules, (event) => feed.append(event));
  const app = roomApp({ page, feed, handlers: room }, { token, hosts: options.allowedHosts });
  const ports =
    options.port === null ? Array.from({ length: PORTS_TRIED }, (_, i) => PORT + i) : [options.port];
  const server = await listenOn(app, options.host, ports);
  try {
    if (options.port === null && server.port !== PORT) print(words.portTaken(PORT, server.port));
    void room.opened.then(() => print(words.open(`http://127.0.0.1:${server.port}`)));
    await room.run(signal);
  } finally {
    feed.close();
    await server.close();
  }
}
