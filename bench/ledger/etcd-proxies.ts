/**
 * Puts a TCP proxy in front of each etcd member, so that the ledger benchmark can partition the members into two sides,
 * north and south.
 *
 * The proxies of the chaos lab (the fault-injection package) cannot do this. They recognise a sender by giving each
 * sender its own address to connect to, but an etcd member advertises one address to all others. The proxies in this
 * file instead read the sender from a header that every request of etcd's Raft protocol carries.
 */
import { once } from 'node:events';
import net from 'node:net';
import { getServerSide } from './bank.ts';

/** Matches the header that contains the sender's advertised URL, and captures the port. */
const SENDER_HEADER = /\r\nx-peerurls: http:\/\/127\.0\.0\.1:(\d+)/i;
/** This equals the result of `indexOf` for a missing element, which `#identifySender` relies on. */
const UNKNOWN_SENDER = -1;

export class EtcdProxies {
  readonly #proxyServers: net.Server[] = [];
  /** The port of each member's proxy, by the member's index. */
  readonly #proxyPorts: number[] = [];
  #isPartitioned = false;

  /**
   * Starts the proxy for the next member. Call this method once for each member, in order.
   *
   * @param peerPort The port on which the member listens for the other members.
   * @returns The proxy's port, which the member must advertise to the other members.
   */
  async startProxy(peerPort: number): Promise<number> {
    const memberIndex = this.#proxyServers.length;
    const server = net.createServer({ noDelay: true }, (senderSocket) =>
      this.#forwardConnection(senderSocket, memberIndex, peerPort),
    );
    this.#proxyServers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');

    const { port } = server.address() as net.AddressInfo;
    this.#proxyPorts.push(port);
    return port;
  }

  /** Starts a permanent partition. From now on, all data between the two sides is silently dropped. */
  startPartition(): void {
    this.#isPartitioned = true;
  }

  /** Stops accepting connections. The open connections end when the members' processes exit. */
  close(): void {
    for (const server of this.#proxyServers) server.close();
  }

  /** Forwards a connection from another member to the member with the index `receiverIndex`. */
  #forwardConnection(senderSocket: net.Socket, receiverIndex: number, peerPort: number): void {
    const receiverSocket = net.connect({ port: peerPort, host: '127.0.0.1', noDelay: true });

    // The sender stays unknown until its header has arrived. Until then, no data is dropped.
    let senderIndex = UNKNOWN_SENDER;
    senderSocket.on('data', (bytes: Buffer) => {
      if (senderIndex === UNKNOWN_SENDER) senderIndex = this.#identifySender(bytes);
    });

    const shouldDropData = (): boolean => {
      if (!this.#isPartitioned || senderIndex === UNKNOWN_SENDER) return false;
      return getServerSide(senderIndex) !== getServerSide(receiverIndex);
    };
    const forwardData = (source: net.Socket, destination: net.Socket): void => {
      source.on('data', (bytes: Buffer) => {
        if (!shouldDropData()) destination.write(bytes);
      });
      // Errors are ignored, because a 'close' event follows each error.
      source.on('error', () => undefined);
      source.on('close', () => destination.end());
    };
    forwardData(senderSocket, receiverSocket);
    forwardData(receiverSocket, senderSocket);
  }

  /** Returns the index of the member that has sent these bytes, or `UNKNOWN_SENDER` if they name no member. */
  #identifySender(bytes: Buffer): number {
    const match = SENDER_HEADER.exec(bytes.toString('latin1'));
    const advertisedPort = Number(match?.[1]);
    return this.#proxyPorts.indexOf(advertisedPort);
  }
}
