/**
 * Starts the demo's web page (the control room) for a running cluster. This file connects the three parts of the
 * server: the room that holds the state, the feed that streams the room's events to browsers, and the HTTP routes.
 */
import { randomBytes } from 'node:crypto';
import type { PageFiles } from '../build.ts';
import type { TerminalTexts } from './terminal-texts.ts';
import { EventFeed } from './event-feed.ts';
import { Room } from './room.ts';
import type { RoomDependencies } from './room.ts';
import { listenOnFirstFreePort, createRoomApp } from './server.ts';

export interface ServeOptions {
  readonly texts: TerminalTexts;
  readonly print: (line: string) => void;
  readonly pageFiles: PageFiles;
  /** The port to listen on, or null to use the default port or the next free port after it. */
  readonly port: number | null;
  /** The address to listen on. It is 127.0.0.1, except when the demo runs in a container. */
  readonly host: string;
  /** The host names under which a browser may reach the page, in addition to the loopback names. */
  readonly allowedHosts: readonly string[];
}

const DEFAULT_PORT = 7000;
/** How many consecutive ports are tried if the user has not chosen a port. */
const MAX_PORT_ATTEMPTS = 20;
/** The size of the random token that the page must send with each command. */
const TOKEN_BYTES = 24;

/**
 * Serves the page until the signal is aborted.
 *
 * @throws if no port is free.
 */
export async function serveControlRoom(
  dependencies: RoomDependencies,
  options: ServeOptions,
  signal: AbortSignal,
): Promise<void> {
  const { pageFiles, texts, print } = options;

  // The feed and the room refer to each other, so TypeScript needs the explicit type.
  const feed: EventFeed = new EventFeed(() => room.view);
  const room = new Room(dependencies, (event) => {
    feed.append(event);
    if (event.type === 'fact' && event.fact.type === 'error') print(texts.formatError(event.fact.detail));
  });
  const token = randomBytes(TOKEN_BYTES).toString('base64url');
  const app = createRoomApp(
    { pageFiles, feed, handlers: room },
    { token, allowedHosts: options.allowedHosts },
  );
  const server = await listenOnFirstFreePort(app, options.host, listCandidatePorts(options.port));

  try {
    const isDefaultPortInUse = options.port === null && server.port !== DEFAULT_PORT;
    if (isDefaultPortInUse) print(texts.formatPortInUse(DEFAULT_PORT, server.port));

    // This URL also works for a container, because Docker publishes its port on the host's 127.0.0.1.
    const url = `http://127.0.0.1:${server.port}`;
    void room.firstSessionReady.then(() => print(texts.formatPageReady(url)));
    await room.run(signal);
  } finally {
    feed.close();
    await server.close();
  }
}

function listCandidatePorts(chosenPort: number | null): readonly number[] {
  if (chosenPort !== null) return [chosenPort];
  return Array.from({ length: MAX_PORT_ATTEMPTS }, (_, offset) => DEFAULT_PORT + offset);
}
