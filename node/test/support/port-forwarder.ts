/** Forwards a port on the loopback to another port, like a firewall's rule. It can also act as a thin line. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

export interface PortForwarder {
  readonly port: number;
  /** The number of connections that have been accepted. */
  readonly connectionCount: number;
  /** The rate of each connection in each direction. With 0, nothing passes. */
  bytesPerSecond: number;
  readonly close: () => Promise<void>;
}

const SLICE_MS = 50;

export async function startPortForwarder(targetPort: number): Promise<PortForwarder> {
  const sockets = new Set<Socket>();

  const forward = async (source: Socket, destination: Socket): Promise<void> => {
    sockets.add(source);
    for await (const chunk of source as AsyncIterable<Buffer>) {
      let offset = 0;
      while (offset < chunk.length && !destination.destroyed) {
        const sliceBytes = (forwarder.bytesPerSecond * SLICE_MS) / 1_000;
        if (sliceBytes > 0) destination.write(chunk.subarray(offset, offset + sliceBytes));
        offset += sliceBytes;
        if (sliceBytes < Infinity) await sleep(SLICE_MS);
      }
    }
  };

  const server = createServer((client) => {
    forwarder.connectionCount += 1;
    const target = connect(targetPort, '127.0.0.1');
    for (const [source, destination] of [
      [client, target],
      [target, client],
    ] as const) {
      source.on('error', () => undefined);
      forward(source, destination).then(
        () => destination.end(),
        () => destination.destroy(),
      );
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');

  const forwarder = {
    port: (server.address() as AddressInfo).port,
    connectionCount: 0,
    bytesPerSecond: Infinity,
    close: async (): Promise<void> => {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), 'close');
    },
  };
  return forwarder;
}
