import { PassThrough } from 'node:stream';
import { ContainerLog } from './container-log.ts';
import type { Container } from './engine.ts';

/** Delivers its log as the engine does, but late and in pieces of a few bytes. */
class FakeContainer {
  readonly #hasTerminal: boolean;
  readonly #messages: Buffer[] = [];
  #followers: PassThrough[] = [];

  constructor(hasTerminal: boolean) {
    this.#hasTerminal = hasTerminal;
  }

  /** The nth message has a timestamp of n nanoseconds. */
  print(text: string): void {
    const nanoseconds = String(this.#messages.length + 1).padStart(9, '0');
    const line = Buffer.from(`1970-01-01T00:00:00.${nanoseconds}Z ${text}\n`);
    const header = Buffer.from([1, 0, 0, 0, 0, 0, 0, line.length]);
    const message = this.#hasTerminal ? line : Buffer.concat([header, line]);

    this.#messages.push(message);
    for (const follower of this.#followers) send(follower, message);
  }

  exit(): void {
    for (const follower of this.#followers) setImmediate(() => follower.end());
    this.#followers = [];
  }

  async logs({
    follow,
    since = '',
  }: {
    readonly follow: boolean;
    readonly since?: string;
  }): Promise<unknown> {
    if (!follow) return this.#messages.at(-1) ?? Buffer.alloc(0);

    const follower = new PassThrough({ objectMode: true });
    this.#followers.push(follower);
    const firstNumber = Number(since.split('.')[1]);
    for (const message of this.#messages.slice(firstNumber - 1)) send(follower, message);
    return follower;
  }
}

function send(stream: PassThrough, message: Buffer): void {
  setImmediate(() => {
    for (let start = 0; start < message.length; start += 3) stream.write(message.subarray(start, start + 3));
  });
}

function listTexts(log: string): readonly string[] {
  return log.match(/(?<=Z ).*/g) ?? [];
}

describe.each([
  ['frames', false],
  ['a terminal', true],
])('the log of a container with %s', (_name, hasTerminal) => {
  let container: FakeContainer;
  let log: ContainerLog;
  beforeEach(() => {
    container = new FakeContainer(hasTerminal);
    log = new ContainerLog(() => container as unknown as Container);
  });
  afterEach(() => log.close());

  it('hands out each line once, also across a restart', async () => {
    container.print('ação');
    const firstPart = await log.takeNewPart();
    container.print('stopping');
    container.exit();
    container.print('started');
    const secondPart = await log.takeNewPart();

    expect([firstPart, secondPart].map(listTexts)).toEqual([['ação'], ['stopping', 'started']]);
    expect(await log.takeNewPart()).toBe('');
    expect(listTexts(await log.read())).toEqual(['ação', 'stopping', 'started']);
  });

  it('can still be read after the container is gone', async () => {
    container.print('fatal');
    await log.catchUp();
    container.exit();
    container.logs = () => Promise.reject(new Error('no such container'));

    expect(listTexts(await log.read())).toEqual(['fatal']);
  });
});
