/**
 * A TCP proxy in front of each member of etcd, which can silence the links between the sides. The lab's proxies cannot:
 * they need one address for each dialler, and a member has one address for all. But each request of Raft names its
 * sender in a header.
 */
import { once } from 'node:events';
import net from 'node:net';
import { sideOf } from './bank.ts';

const SENDER = /\r\nx-peerurls: http:\/\/127\.0\.0\.1:(\d+)/i;

export class EtcdLinks {
  readonly #servers: net.Server[] = [];
  /** by member */
  readonly #ports: number[] = [];
  #isCut = false;

  /** Call it for each member in turn. @param target its peer port. @returns the port that it must advertise */
  async add(target: number): Promise<number> {
    const member = this.#servers.length;
    const server = net.createServer({ noDelay: true }, (near) => this.#forward(near, member, target));
    this.#servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as net.AddressInfo;
    this.#ports.push(port);
    return port;
  }

  /** For good: what is sent across is dropped. */
  cut(): void {
    this.#isCut = true;
  }

  /** The connections end with the members. */
  close(): void {
    for (const server of this.#servers) server.close();
  }

  #forward(near: net.Socket, member: number, target: number): void {
    const far = net.connect({ port: target, host: '127.0.0.1', noDelay: true });
    let sender = -1;
    near.on('data', (bytes: Buffer) => {
      if (sender < 0) sender = this.#ports.indexOf(Number(SENDER.exec(bytes.toString('latin1'))?.[1]));
    });
    const isSilent = (): boolean => this.#isCut && sender >= 0 && sideOf(sender) !== sideOf(member);
    const pass = (from: net.Socket, to: net.Socket): void => {
      from.on('data', (bytes: Buffer) => isSilent() || to.write(bytes));
      from.on('error', () => undefined).on('close', () => to.end());
    };
    pass(near, far);
    pass(far, near);
  }
}
