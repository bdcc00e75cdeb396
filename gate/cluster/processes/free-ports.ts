/**
 * Finds free TCP ports on loopback. They lie below the range for outgoing connections, so that no such connection takes
 * one before a node listens.
 *
 * A TCP port cannot be held for another process, so the UDP port of the same number serves as its lock. Other callers,
 * in any process, skip the port while its node starts or restarts. The kernel releases the locks when we exit.
 */
import { createSocket, type Socket } from 'node:dgram';
import net from 'node:net';
import { once } from 'node:events';

const FIRST = 20_000;
const LAST = 31_999;
/** Each lock takes a file descriptor, so only the newest are kept. A cluster of 50 nodes needs 100. */
const LOCKS_MAX = 500;

const locks: Socket[] = [];

/** @returns as many different ports as asked for, each free a moment ago and now reserved */
export async function freePorts(count: number): Promise<readonly number[]> {
  const free: number[] = [];
  const start = Math.floor(Math.random() * (LAST - FIRST));
  for (let i = 0; free.length < count; i += 1) {
    if (i > LAST - FIRST) throw new Error(`no ${count} free ports from ${FIRST} to ${LAST}`);
    const port = FIRST + ((start + i) % (LAST - FIRST + 1));
    if (await reserve(port)) free.push(port);
  }
  return free;
}

async function reserve(port: number): Promise<boolean> {
  const lock = createSocket('udp4').unref();
  // The lock comes first: a probe of somebody else's port could make their node fail to listen.
  const isOurs = await once(lock.bind(port, '127.0.0.1'), 'listening').then(
    () => isFree(port),
    () => false,
  );
  if (isOurs) locks.push(lock);
  else lock.close();
  if (locks.length > LOCKS_MAX) locks.shift()?.close();
  return isOurs;
}

async function isFree(port: number): Promise<boolean> {
  const server = net.createServer();
  try {
    server.listen(port, '127.0.0.1');
    await once(server, 'listening');
    await once(server.close(), 'close');
    return true;
  } catch {
    return false;
  }
}
