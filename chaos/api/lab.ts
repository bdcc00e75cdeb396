/**
 * A running system, clients that work on it, and the faults that a test injects. It is one run of the lab, with the
 * same proofs, checkers and report as a run of the command line.
 *
 *     await using lab = await Lab.compose('docker-compose.yml').scale('node', 5).use(lattice).start();
 *     const cut = await lab.partition('node1', { port: 'p2p' });
 *     await cut.heal();
 *     await expect(lab).toLoseNoWrites();
 */
import { LabProcess } from './lab-process.ts';
import type { Request } from './protocol.ts';
import type { Claims, Duration, Mode, Outcome, Step, TargetFields } from './types.ts';

/** For `use`: the compose file is that of Aethel Lattice, whose clients and checkers are built in. */
export const lattice = 'lattice';

/** Nodes; or the name of a node, of a service, or of a role such as `leader`, `minority` or `all`. */
export type Who = LatticeNode | string | readonly (LatticeNode | string)[];

export interface LatticeNode {
  /** `db`; of a replica: `web-1`; in the lattice: `node1` */
  readonly name: string;
  /** As seen from this machine. A restart may change it. @param role default: the clients' port */
  endpoint(role?: string): Promise<{ readonly host: string; readonly port: number }>;
  /** Runs a command in its container. */
  exec(command: readonly string[]): Promise<{ readonly exitCode: number; readonly output: string }>;
  logs(): Promise<string>;
  /** Of a node of the lattice: its mode now, or at the end of the wait. @returns null if it does not answer */
  mode(wanted?: { readonly waitFor: Mode; readonly limitMs: number }): Promise<Mode | null>;
  readonly lab: Lab;
}

/** A fault in force. Leaving the block of `await using` heals it. */
export interface Fault extends AsyncDisposable {
  /** those that its step named */
  readonly nodes: readonly LatticeNode[];
  /**
   * Proves that the fault is in effect, and lifts it. After the last one, it waits until the system serves as before.
   * Idempotent. @throws unless the fault is proven, or if the system does not recover
   */
  heal(): Promise<void>;
}

/** A started container of testcontainers, or the id of any container that runs. */
type Container = { getId(): string } | string;

/** A running system with its clients. The static methods return a builder, whose `start` returns the lab. */
export class Lab implements AsyncDisposable {
  /**
   * A copy of this compose project. Unless `use` names its services, the lab starts it once to observe it.
   * @param files as with `-f`; or one directory, in which the lab reads what `docker compose` would
   */
  static compose(...files: readonly [string, ...string[]]): LabBuilder {
    return new LabBuilder({ subject: { compose: files } });
  }

  /** A copy of the project that this target file describes. */
  static target(file: string): LabBuilder {
    return new LabBuilder({ subject: { target: file } });
  }

  /** Containers that run already, by service. `use` must describe them. They run again when the lab ends. */
  static containers(services: Readonly<Record<string, Container | readonly Container[]>>): LabBuilder {
    const idsOf = (given: Container | readonly Container[]): readonly string[] =>
      [given].flat().map((one) => (typeof one === 'string' ? one : one.getId()));
    const ids = Object.entries(services).map(([name, given]) => [name, idsOf(given)] as const);
    return new LabBuilder({ subject: { containers: Object.fromEntries(ids) } });
  }

  readonly nodes: readonly [LatticeNode, ...LatticeNode[]];
  /** decides which nodes a role means, and what clients do */
  readonly seed: number;
  readonly #process: LabProcess;
  #outcome: Promise<Outcome> | undefined;

  /** Not public: `start` of a builder makes a lab. */
  constructor(
    process: LabProcess,
    { nodes, seed }: { readonly nodes: readonly string[]; readonly seed: number },
  ) {
    this.#process = process;
    this.seed = seed;
    this.nodes = nodes.map((name): LatticeNode => ({
      name,
      lab: this,
      endpoint: (role) => process.call('endpoint', name, role ?? null),
      exec: (command) => process.call('exec', name, command),
      logs: () => process.call('logs', name),
      mode: (wanted) => process.call('mode', name, wanted ?? null),
    })) as [LatticeNode, ...LatticeNode[]];
  }

  /** @throws RangeError */
  node(name: string): LatticeNode {
    const found = this.nodes.find((node) => node.name === name);
    if (found !== undefined) return found;
    throw new RangeError(`there is no node ${name}, only ${this.nodes.map((node) => node.name).join(', ')}`);
  }

  /** Waits until there is exactly one. @throws if the target has no `leader` probe */
  async leader(): Promise<LatticeNode> {
    const name = await this.#process.call('leader');
    if (name === null) throw new Error('the target has no `leader` probe');
    return this.node(name);
  }

  /** Cuts these nodes off from all others. Clients still reach them. @param options `port`: the only role to cut */
  partition(
    who: Who,
    options: {
      readonly port?: string;
      readonly direction?: 'in' | 'out';
      readonly how?: 'drop' | 'reset';
    } = {},
  ): Promise<Fault> {
    const { port, ...rest } = options;
    return this.inject({ isolate: namesOf(who), ...(port !== undefined && { ports: [port] }), ...rest });
  }

  /** Delays their traffic with other nodes, in each direction. */
  latency(who: Who, by: Duration): Promise<Fault> {
    return this.inject({ latency: namesOf(who), by });
  }

  /** SIGKILL. They start again at the heal. */
  kill(who: Who): Promise<Fault> {
    return this.inject({ kill: namesOf(who) });
  }

  /** Their processes stand still, and their sockets stay open. */
  freeze(who: Who): Promise<Fault> {
    return this.inject({ freeze: namesOf(who) });
  }

  /**
   * Any fault, as a step of a scenario without its times: `{ 'power-loss': 'all' }`. Resolves when it is in force.
   * Unless another one is in force, the clients first work undisturbed for two seconds.
   */
  async inject(step: Step): Promise<Fault> {
    const { id, nodes } = await this.#process.call('inject', step);
    let healing: Promise<void> | undefined;
    const heal = (): Promise<void> => (healing ??= this.#process.call('heal', id));
    // `finish` heals all faults, and its outcome tells of those that are not proven.
    const dispose = (): Promise<void> =>
      (healing ?? this.#outcome) === undefined ? heal() : Promise.resolve();
    return { nodes: nodes.map((name) => this.node(name)), heal, [Symbol.asyncDispose]: dispose };
  }

  /** Plays steps at their times, as in a scenario file. Resolves after the recovery from the last one. */
  play(steps: readonly Step[]): Promise<void> {
    return this.#process.call('play', steps);
  }

  /**
   * Heals all faults, stops the clients, reads the final state, removes the system and judges the history. The checks
   * of claims call it. Idempotent.
   */
  finish(): Promise<Outcome> {
    return (this.#outcome ??= this.#process.call('finish'));
  }

  /** Removes everything that the lab has made. Before `finish`, nothing is judged. Idempotent. */
  close(): Promise<void> {
    return this.#process.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Immutable: each method returns a new builder, so tests can share one. */
export class LabBuilder {
  readonly #request: Request;

  constructor(request: Request) {
    this.#request = request;
  }

  /** What clients do and what must hold: the fields of a target file, or `lattice`. */
  use(target: TargetFields | typeof lattice): LabBuilder {
    return this.#with({ use: target });
  }

  scale(service: string, replicas: number): LabBuilder {
    return this.#with({ scale: { ...this.#request.scale, [service]: replicas } });
  }

  /** Adds claims to those of the target, or withdraws some. */
  claims(claims: Claims): LabBuilder {
    return this.#with({ claims: { ...this.#request.claims, ...claims } });
  }

  /** Gives other values to the target's variables. */
  variables(variables: NonNullable<TargetFields['variables']>): LabBuilder {
    return this.#with({ variables: { ...this.#request.variables, ...variables } });
  }

  /** `power-loss` and `disk-full` need special disks from the start, and `clock` needs special clocks. */
  prepareFor(...steps: readonly Step[]): LabBuilder {
    return this.#with({ prepareFor: [...(this.#request.prepareFor ?? []), ...steps] });
  }

  /** Only the lattice also runs as processes, without Docker. */
  on(backend: 'containers' | 'processes'): LabBuilder {
    return this.#with({ backend });
  }

  /** Default: a random one. The variable AETHEL_SEED overrides it. */
  seed(seed: number): LabBuilder {
    return this.#with({ seed });
  }

  /** Where the directory with the report goes. Default: chaos-results */
  resultsIn(directory: string): LabBuilder {
    return this.#with({ resultsIn: directory });
  }

  /**
   * Resolves when the system serves and the clients work.
   * @param options `signal` closes the lab. `progress` gets a line for each slow step
   */
  async start(
    options: { readonly signal?: AbortSignal; readonly progress?: (line: string) => void } = {},
  ): Promise<Lab> {
    const { signal, progress = () => undefined } = options;
    signal?.throwIfAborted();
    const process = new LabProcess(progress);
    const close = (): Promise<void> => process.close().catch(() => undefined);
    signal?.addEventListener('abort', () => void close(), { once: true });
    try {
      return new Lab(process, await process.call('start', this.#request));
    } catch (error) {
      await close();
      signal?.throwIfAborted();
      throw error;
    }
  }

  #with(changes: Partial<Request>): LabBuilder {
    return new LabBuilder({ ...this.#request, ...changes });
  }
}

function namesOf(who: Who): readonly string[] {
  return [who].flat().map((one) => (typeof one === 'string' ? one : one.name));
}
