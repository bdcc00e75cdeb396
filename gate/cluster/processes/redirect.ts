/**
 * A preload script for nodes that run as local processes in chaos tests. ./node.ts loads it with `node --import`,
 * before the node's own code. It does three things:
 *
 * - It redirects each connection to another node to the chaos lab's proxy for that link. Giving the node the proxies'
 *   addresses would not be enough, because libp2p's identify protocol sends every peer the real address. The node's
 *   code is unchanged, and does not notice the redirection.
 * - It kills the node if the lab's process ends for any reason, so that no node outlives its run.
 * - It raises SIGTERM when the lab sends the IPC message `SIGTERM`, because Windows cannot deliver that signal.
 */
import { readFileSync } from 'node:fs';
import net from 'node:net';

/**
 * The source of the table that maps real ports to proxy ports, all on the loopback interface. The variable contains
 * either the table as JSON, or the path of a JSON file. A file is read again for every connection, because nodes are
 * added, removed and moved during a run.
 */
const redirectSetting = process.env['AETHEL_LAB_REDIRECT'] ?? '{}';

interface ConnectOptions {
  readonly port?: number | string;
}

/** Returns the port of the proxy that stands in for this port, or undefined if the port is not redirected. */
function findProxyPort(realPort: number | string | undefined): number | undefined {
  if (realPort === undefined) return undefined;

  const isInlineJson = redirectSetting.startsWith('{');
  const json = isInlineJson ? redirectSetting : readFileSync(redirectSetting, 'utf8');
  const proxyPortByRealPort = JSON.parse(json) as Record<string, number>;
  return proxyPortByRealPort[String(realPort)];
}

/** Returns connection options that point to the proxy, or the unchanged argument if there is no proxy for it. */
function applyRedirect(options: unknown): unknown {
  if (typeof options !== 'object' || options === null) return options;

  const proxyPort = findProxyPort((options as ConnectOptions).port);
  return proxyPort === undefined ? options : { ...options, host: '127.0.0.1', port: proxyPort };
}

const socketPrototype = net.Socket.prototype as unknown as { connect: (...args: unknown[]) => unknown };
const originalConnect = socketPrototype.connect;

socketPrototype.connect = function (this: net.Socket, ...args: unknown[]): unknown {
  const [firstArgument] = args;
  if (Array.isArray(firstArgument)) {
    // `net.connect` passes its normalised arguments as one array. Node.js marks that array with an internal symbol,
    // which a copy would lack, so the array must be changed in place.
    firstArgument[0] = applyRedirect(firstArgument[0]);
  } else {
    args[0] = applyRedirect(firstArgument);
  }
  return originalConnect.apply(this, args);
};

// `process.channel` is the IPC channel to the lab. It disconnects when the lab's process ends.
if (process.channel !== undefined) {
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
  process.on('message', (message) => {
    // Signal handlers receive the name of the signal as their argument.
    if (message === 'SIGTERM') process.emit('SIGTERM', 'SIGTERM');
  });
  // The IPC channel must not keep the node's process alive after its shutdown.
  process.channel.unref();
}
