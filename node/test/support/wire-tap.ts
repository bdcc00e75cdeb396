/** Listens to what members say to each other: a relay on the way to a port, or tcpdump on all of the loopback. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';

/** What was heard on the wire. */
export class Recording {
  readonly #chunks: Buffer[] = [];

  add(chunk: Buffer): void {
    this.#chunks.push(chunk);
  }

  get bytes(): Buffer {
    return Buffer.concat(this.#chunks);
  }
}

/** Passes everything on to a port of 127.0.0.1, in both directions, and records it. */
export class WireTap {
  readonly recording = new Recording();
  readonly #sockets = new Set<Socket>();
  readonly #server;

  constructor(target: number) {
    this.#server = createServer((near) => {
      const far = connect(target, '127.0.0.1');
      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        this.#sockets.add(from);
        from.on('data', (chunk: Buffer) => this.recording.add(chunk));
        from.on('error', () => to.destroy());
        from.on('close', () => {
          this.#sockets.delete(from);
          to.destroy();
        });
        from.pipe(to);
      }
    });
  }

  /** @returns its port */
  async start(): Promise<number> {
    this.#server.listen(0, '127.0.0.1');
    await once(this.#server, 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

/** Whether tcpdump is here and may listen. */
export function hasTcpdump(): boolean {
  return spawnSync('tcpdump', ['-i', 'lo', '-d', 'tcp']).status === 0 && process.getuid?.() === 0;
}

/** Records the loopback. */
export class Tcpdump {
  readonly recording = new Recording();
  readonly #child: ChildProcess;

  /** @param filter as tcpdump takes it */
  constructor(filter: string) {
    this.#child = spawn('tcpdump', ['-i', 'lo', '-U', '-s', '0', '-B', '65536', '-w', '-', filter], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    this.#child.stdout?.on('data', (chunk: Buffer) => this.recording.add(chunk));
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null) return;
    this.#child.kill('SIGINT');
    await once(this.#child, 'close');
  }
}
