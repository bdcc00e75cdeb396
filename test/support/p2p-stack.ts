/** A real libp2p stack on loopback, for tests of single parts of the P2P lung. */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import {
  HandshakeLimiter,
  type HandshakeLimiterDependencies,
} from '../../node/lungs/p2p/links/handshake-limiter.ts';
import { P2P_DEFAULTS } from '../../node/lungs/p2p/options.ts';
import { assembleStack, startStack } from '../../node/lungs/p2p/libp2p/stack.ts';
import type { Connection, Muxer, SecuredConnection, Libp2pStack } from '../../node/lungs/p2p/libp2p/types.ts';
import type { Clock } from '../../node/ports.ts';
import { identityFrom, realClock, until } from '../../node/test/contract/lung-kit.ts';

/** @param running gets the stack. The test stops all that are in it */
export async function startTestStack(
  running: Libp2pStack[],
  seedByte: number,
  turns: Pick<HandshakeLimiterDependencies, 'getMaxConcurrency' | 'getSlotTimeoutMs'> = {
    getMaxConcurrency: () => 16,
    getSlotTimeoutMs: () => 500,
  },
  clock: Clock = realClock,
): Promise<Libp2pStack> {
  const stack = await assembleStack(
    {
      identity: identityFrom(seedByte),
      clock,
      gater: {},
      handshakeLimiter: new HandshakeLimiter({ clock: realClock, ...turns, maxSilentConnections: 16 }),
      onRefusedMessage: () => undefined,
    },
    {
      ...P2P_DEFAULTS,
      listen: ['/ip4/127.0.0.1/tcp/0'],
      topic: 'test',
      clusterKey: new Uint8Array(32).fill(1),
      bootstrap: [],
    },
  );
  running.push(stack);
  await startStack(stack);
  return stack;
}

/** Two stacks that have identified each other, and both ends of their connection. @param clock the listener's */
export async function connectedPair(running: Libp2pStack[], clock: Clock = realClock) {
  const listener = await startTestStack(running, 1, undefined, clock);
  const dialler = await startTestStack(running, 2);
  const gossips = [listener.services.gossip, dialler.services.gossip];
  for (const gossip of gossips) gossip.subscribe('test');
  const dialled = await dialler.dial(listener.getMultiaddrs());
  await until('gossip works', () => gossips.every((gossip) => gossip.getSubscribers('test').length > 0));
  const [accepted] = listener.getConnections();
  assert(accepted !== undefined, 'The listener has the connection.');
  let reason: string | undefined;
  accepted.addEventListener('close', ({ error }) => {
    reason = error?.message;
    return reason;
  });
  return { listener, dialler, dialled, accepted, reason: () => reason };
}

/** The private layers of a connection. A corked socket behaves like one whose peer does not read. */
export function layersOf(connection: Connection) {
  const { muxer, maConn } = connection as unknown as {
    readonly muxer: Muxer & { readonly maConn: SecuredConnection };
    readonly maConn: { readonly socket: Socket };
  };
  return { muxer, noise: muxer.maConn, socket: maConn.socket };
}

/** Stops the stacks without waiting for stalled connections. */
export async function stopAll(running: Libp2pStack[]): Promise<void> {
  for (const stack of running.splice(0)) {
    for (const connection of stack.getConnections()) connection.abort(new Error('the test is over'));
    await stack.stop();
  }
}
