/** Clients that each write to one machine with one kind of `w=`, and what they saw. */
import { audit } from '../secondday/audit.ts';
import { claim } from '../support/sandboxed.ts';
import { freshWrites, Writer, type Attempt, type Quorum } from '../secondday/writer.ts';
import type { Machine } from './machines.ts';
import type { Node, Stack } from './stack.ts';

const QUORUMS: readonly Quorum[] = ['1', 'majority', 'zones:2'];
/** The wait is close to the node's default of 5 s. */
const PACE = { betweenMs: 400, quorumWaitMs: 4_500 };
/** This whole program ends with jest. */
const NEVER = new AbortController().signal;

export class Clients {
  readonly #stack: Stack;
  readonly #clients: readonly {
    readonly machine: Machine;
    readonly quorum: Quorum;
    readonly writer: Writer;
  }[];
  #sinceMs = 0;

  constructor(stack: Stack) {
    this.#stack = stack;
    this.#clients = stack.machines.flatMap((machine) =>
      QUORUMS.map((quorum) => {
        const options = { name: `${machine.name}/${quorum}`, headers: stack.headers, ...PACE };
        const writer = new Writer(() => stack.urlsOn(machine), quorum, options);
        return { machine, quorum, writer };
      }),
    );
  }

  /** Resolves when all clients write. `attempts` begins then. */
  async start(): Promise<void> {
    for (const { writer } of this.#clients) writer.start();
    const wrong = await this.write(this.#stack.machines);
    if (wrong !== null) throw new Error(`too few writes before the step: ${wrong}`);
    this.#sinceMs = performance.now();
  }

  /** @returns null once some more writes to each of these machines were acknowledged */
  write(machines: readonly Machine[], quorums = QUORUMS): Promise<string | null> {
    return freshWrites(this.#writers(machines, quorums), NEVER);
  }

  /** The writes to a machine since `start`, in the order of their ends. */
  attempts(machine: Machine, quorums = QUORUMS): readonly Attempt[] {
    return this.#writers([machine], quorums)
      .flatMap(({ attempts }) => attempts.filter(({ atMs }) => atMs > this.#sinceMs))
      .toSorted((a, b) => a.atMs - b.atMs);
  }

  /** Claims that no write to the other machines has failed since `start`. The pause is told, not judged. */
  async claimNoGapBeside(victim: Machine, quorums = QUORUMS): Promise<void> {
    for (const machine of this.#stack.machines.filter((one) => one !== victim)) {
      const stalled = await this.write([machine]);
      const attempts = this.attempts(machine, quorums);
      const failures = attempts.flatMap(({ failure }) => failure ?? []);
      const ends = this.attempts(machine, ['zones:2']).map(({ atMs }) => atMs);
      const pauseMs = Math.round(Math.max(...ends.map((atMs, i) => atMs - (ends[i - 1] ?? atMs))));
      claim(
        `${machine.name} acknowledges all ${attempts.length} writes (w=${quorums.join(', ')}; pauses ≤ ${pauseMs} ms)`,
        failures.length === 0 ? stalled : `${failures.length} failed: ${[...new Set(failures)].join('; ')}`,
      );
    }
  }

  /** Pauses the clients, and claims that these nodes have all that was ever acknowledged with these quorums. */
  async audit(nodes: readonly Node[], quorums = QUORUMS): Promise<void> {
    await Promise.all(this.#clients.map(({ writer }) => writer.pause()));
    const writers = this.#writers(this.#stack.machines, quorums);
    const acknowledged = new Map(writers.flatMap((writer) => [...writer.acknowledged]));
    const urls = nodes.map(({ url }) => url);
    claim(
      `${nodes.length} nodes have one root and all ${acknowledged.size} acknowledged writes (w=${quorums.join(', ')})`,
      await audit(urls, acknowledged, NEVER, this.#stack.headers),
    );
  }

  #writers(machines: readonly Machine[], quorums: readonly Quorum[]): readonly Writer[] {
    return this.#clients
      .filter(({ machine, quorum }) => machines.includes(machine) && quorums.includes(quorum))
      .map(({ writer }) => writer);
  }
}
