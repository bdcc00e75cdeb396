/**
 * Loaded into a node process before its own code (`node --import`), only by the lab's process cluster. It does three
 * things:
 *
 * - A connection that the node opens to another node's libp2p port goes to the lab's proxy of that link instead.
 *   Without this a node would bypass the proxy: libp2p's identify tells every peer the real listen address.
 *   The node's code is the product's, unchanged; it believes to have dialled the real address.
 * - When the lab dies, by whatever death, the node dies with it: no process outlives its run.
 * - It raises SIGTERM when the lab sends that word, because Windows cannot deliver the signal.
 */
import { readFileSync } from 'node:fs';
import net from 'node:net';

/**
 * A JSON map from real ports to proxy ports, all on loopback. The variable holds the JSON itself, or the path of a
 * file with it. The file is read at every dial, because nodes come, go and move.
 */
const table = process.env['AETHEL_LAB_REDIRECT'] ?? '{}';

function proxyOf(port: number | string | undefined): number | undefined {
  if (port === undefined) return undefined;
  const text = table.startsWith('{') ? table : readFileSync(table, 'utf8');
  return (JSON.parse(text) as Record<string, number>)[String(port)];
}

interface ConnectOptions {
  readonly port?: number | string;
}

function redirected(options: unknown): unknown {
  if (typeof options !== 'object' || options === null) return options;
  const port = proxyOf((options as ConnectOptions).port);
  return port === undefined ? options : { ...options, host: '127.0.0.1', port };
}

const prototype = net.Socket.prototype as unknown as { connect: (...args: unknown[]) => unknown };
const connect = prototype.connect;
prototype.connect = function (this: net.Socket, ...args: unknown[]): unknown {
  const [first] = args;
  // net.connect() hands over its already normalised arguments as one marked array: change it in place.
  if (Array.isArray(first)) first[0] = redirected(first[0]);
  else args[0] = redirected(first);
  return connect.apply(this, args);
};

if (process.channel !== undefined) {
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
  process.on('message', (message) => {
    if (message === 'SIGTERM') process.emit('SIGTERM', 'SIGTERM');
  });
  process.channel.unref();
}
