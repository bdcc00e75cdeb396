/**
 * A running system, clients that work on it, and the faults that a test injects. It is one run of the lab, with the
 * same proofs, checkers and report as a run of the command line.
 *
 *     await using lab = await Lab.compose('compose.yml').workload('orders', { submit, list }).start();
 *     const crash = await lab.kill('redis');
 *     await crash.heal();
 *     await expect(lab).toPass();
 */
import { AssertionError } from 'node:assert';
import { merged } from './fields.ts';
import { InconclusiveError } from './inconclusive.ts';
import { LabProcess, LabRun } from './lab-process.ts';
import { Link } from './link.ts';
import type { Request, UncheckedStep } from './protocol.ts';
import type { Duration, NodeSelector } from './step-values.ts';
import type { FaultStep, Step } from './steps.ts';
import type { Claims, Fields, LabResult, Plugin, SweepOptions, SweepResult, TargetFields } from './types.ts';
import { outlineOf } from '../workloads/custom/host.ts';
import type { Check, CustomFault, Extensions, NodeHandle, Workload } from '../workloads/custom/types.ts';

/** Nodes; or the name of a node, of a service, or of a role such as `leader`, `minority` or `all`. */
type NodeReferences = LabNode | string | readonly (LabNode | string)[];

export interface LabNode extends NodeHandle {
  /**
   * What it says about itself now, or at the end of the wait. Only a plug-in gives its nodes a status.
   * @returns null if it does not answer
   */
  status(wanted?: {
    readonly waitFor: Fields;
    readonly limitMs: number;
  }): Promise<Readonly<Record<string, unknown>> | null>;
  readonly lab: Lab;
}

/** A fault in force. Leaving the block of `await using` heals it. */
export interface ActiveFault extends AsyncDisposable {
  /** those that its step named */
  readonly nodes: readonly LabNode[];
  /**
   * Proves that the fault is in effect, and lifts it. After the last one, it waits until the system serves as before.
   * Idempotent. @throws unless the fault is proven, or if the system does not recover
   */
  heal(): Promise<void>;
}

/** `signal` closes the lab. `progress` gets a line for each slow step. */
type StartOptions = { readonly signal?: AbortSignal; readonly progress?: (line: string) => void };

/** A started container of testcontainers, or the id of any container that runs. */
type Container = { getId(): string } | string;

/**
 * A running system with its clients. The static methods return a builder, whose `start` returns the lab. The type `Own`
 * has the steps that the lab knows besides the built-in ones.
 */
export class Lab<Own = never> implements AsyncDisposable {
  /**
   * A copy of this compose project. Unless `use` names its services, the lab starts it once to observe it.
   * @param files as with `-f`; or one directory, in which the lab reads what `docker compose` would
   */
  static compose(...files: readonly [string, ...string[]]): LabBuilder {
    return new LabBuilder({ subject: { compose: files } });
  }

  /**
   * A copy of the project that this target file describes; or the target that this module exports. If the target has
   * faults of its own, declare their steps.
   *
   * @example
   * Lab.target<{ maintenance: NodeSelector }>('target.yml');
   */
  static target<Own = never>(file: string): LabBuilder<Own> {
    return new LabBuilder({ subject: { target: file } });
  }

  /** Containers that run already, by service, with their published ports. They run again when the lab ends. */
  static containers(services: Readonly<Record<string, Container | readonly Container[]>>): LabBuilder {
    const idsOf = (given: Container | readonly Container[]): readonly string[] =>
      [given].flat().map((one) => (typeof one === 'string' ? one : one.getId()));
    const ids = Object.entries(services).map(([name, given]) => [name, idsOf(given)] as const);
    return new LabBuilder({ subject: { containers: Object.fromEntries(ids) } });
  }

  readonly nodes: readonly [LabNode, ...LabNode[]];
  /** decides which nodes a role means, and what clients do */
  readonly seed: number;
  readonly #run: LabRun;
  readonly #builder: Pick<LabBuilder, 'sweep'>;
  #outcome: Promise<LabResult> | undefined;

  /** Not public: `start` of a builder makes a lab. */
  constructor(
    run: LabRun,
    builder: Pick<LabBuilder, 'sweep'>,
    { nodes, seed }: { readonly nodes: readonly string[]; readonly seed: number },
  ) {
    this.#run = run;
    this.#builder = builder;
    this.seed = seed;
    this.nodes = nodes.map((name): LabNode => ({
      ...run.createNodeHandle(name),
      lab: this,
      status: (wanted) => run.call('status', name, wanted ?? null),
    })) as [LabNode, ...LabNode[]];
  }

  /** @throws RangeError */
  node(name: string): LabNode {
    const found = this.nodes.find((node) => node.name === name);
    if (found !== undefined) return found;
    throw new RangeError(`there is no node ${name}, only ${this.nodes.map((node) => node.name).join(', ')}`);
  }

  /** Waits until there is exactly one. @throws if the target has no `leader` probe */
  async leader(): Promise<LabNode> {
    const name = await this.#run.call('leader');
    if (name === null) throw new Error('the target has no `leader` probe');
    return this.node(name);
  }

  /**
   * The TCP traffic from one service or node to another. No address changes.
   * @param from `test`: your own clients, which dial `endpoint()` or `url`. @param options `port`: the only role
   */
  link(
    from: NodeReferences,
    to: NodeReferences,
    { port }: { readonly port?: string } = {},
  ): Link<ActiveFault> {
    const ends = { link: namesOf(to), from: namesOf(from), ...(port !== undefined && { ports: [port] }) };
    return new Link(
      (fields) => this.#inject({ ...ends, ...fields }),
      (predicate) => this.#run.predicates.push(({ text }) => Boolean(predicate(text))) - 1,
    );
  }

  /** Cuts these nodes off from all others, but not from the lab's probes. @param options `port`: only this role */
  partition(
    who: NodeReferences,
    options: {
      readonly port?: string;
      readonly direction?: 'in' | 'out';
      readonly how?: 'drop' | 'reset';
    } = {},
  ): Promise<ActiveFault> {
    const { port, ...rest } = options;
    return this.#inject({ isolate: namesOf(who), ...(port !== undefined && { ports: [port] }), ...rest });
  }

  /** Delays their traffic with other nodes, in each direction. */
  latency(who: NodeReferences, by: Duration): Promise<ActiveFault> {
    return this.#inject({ latency: namesOf(who), by });
  }

  /** SIGKILL. They start again at the heal. */
  kill(who: NodeReferences): Promise<ActiveFault> {
    return this.#inject({ kill: namesOf(who) });
  }

  /** Their processes stand still, and their sockets stay open. */
  freeze(who: NodeReferences): Promise<ActiveFault> {
    return this.#inject({ freeze: namesOf(who) });
  }

  /**
   * Any fault, as a step of a scenario without its times: `{ 'power-loss': 'all' }`. Resolves when it is in force.
   * Unless another one is in force, the clients first work undisturbed for two seconds; in a shared project, for one.
   */
  inject(step: FaultStep<Own>): Promise<ActiveFault> {
    return this.#inject(step);
  }

  async #inject(step: UncheckedStep): Promise<ActiveFault> {
    const { id, nodes } = await this.#run.call('inject', step);
    let healing: Promise<void> | undefined;
    const heal = (): Promise<void> => (healing ??= this.#run.call('heal', id));
    // `finish` heals all faults, and its outcome tells of those that are not proven.
    const dispose = (): Promise<void> =>
      (healing ?? this.#outcome) === undefined ? heal() : Promise.resolve();
    return { nodes: nodes.map((name) => this.node(name)), heal, [Symbol.asyncDispose]: dispose };
  }

  /** Plays steps at their times, as in a scenario file. Resolves after the recovery from the last one. */
  run(steps: readonly Step<Own>[]): Promise<void> {
    return this.#run.call('run', steps);
  }

  /**
   * Heals all faults, stops the clients, reads the final state, removes the system and judges the history. The checks
   * of claims call it. Idempotent.
   */
  finish(): Promise<LabResult> {
    return (this.#outcome ??= this.#run.call('finish'));
  }

  /** Closes this lab, because a sweep needs projects of its own, and calls `sweep` of its builder. */
  async sweep(options: SweepOptions & StartOptions = {}): Promise<SweepResult> {
    await this.close();
    return this.#builder.sweep(options);
  }

  /** Removes everything that the lab has made. Before `finish`, nothing is judged. Idempotent. */
  close(): Promise<void> {
    return this.#run.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Immutable: each method returns a new builder, so tests can share one. */
export class LabBuilder<Own = never> {
  readonly #request: Request;
  readonly #extensions: Extensions;
  /** the process with the shared project; null: each lab has its own */
  readonly #shared: { process?: LabProcess } | null;

  constructor(request: Request, extensions: Extensions = {}, shared: { process?: LabProcess } | null = null) {
    this.#shared = shared;
    this.#request = request;
    this.#extensions = extensions;
  }

  /**
   * What clients do and what must hold: the fields of a target file, or a plug-in. Fields are added to those of earlier
   * calls. Services, `clients`, `env`, `variables` and `claims` are merged by name, and all else is replaced.
   * @throws TypeError for a plug-in together with anything else
   */
  use<Added = never>(target: TargetFields | Plugin<Added>): LabBuilder<Own | Added> {
    const { use: before } = this.#request;
    if (before === undefined) return this.#with({ use: target });
    if ('plugin' in before || 'plugin' in target) throw new TypeError('a plug-in takes no other use()');
    return this.#with({ use: merged(before, target) });
  }

  /** Adds clients that call your functions, in this process. They work beside the adapter or the steady probe. */
  workload(name: string, workload: Workload): LabBuilder<Own> {
    return this.#extended('workloads', name, workload);
  }

  /** Adds a check of the final state to the verdict. `toHold(name)` asserts it alone. */
  check(name: string, check: Check): LabBuilder<Own> {
    return this.#extended('checks', name, check);
  }

  /** Adds a kind of fault, for `lab.inject({ [name]: 'db' })` and `lab.run`. */
  fault<Name extends string>(
    name: Name,
    fault: CustomFault,
  ): LabBuilder<Own | Readonly<Record<Name, NodeSelector>>> {
    return this.#extended('faults', name, fault);
  }

  scale(service: string, replicas: number): LabBuilder<Own> {
    return this.#with({ scale: { ...this.#request.scale, [service]: replicas } });
  }

  /** Adds claims to those of the target, or withdraws some. */
  claims(claims: Claims): LabBuilder<Own> {
    return this.#with({ claims: { ...this.#request.claims, ...claims } });
  }

  /** Gives other values to the target's variables. */
  variables(variables: NonNullable<TargetFields['variables']>): LabBuilder<Own> {
    return this.#with({ variables: { ...this.#request.variables, ...variables } });
  }

  /** `power-loss` and `disk-full` need special disks from the start, and `clock` needs special clocks. */
  prepareFor(...steps: readonly Step<Own>[]): LabBuilder<Own> {
    return this.#with({ prepareFor: [...(this.#request.prepareFor ?? []), ...steps] });
  }

  /**
   * The labs of the returned builder, and of those made from it, use one started project, one lab at a time. Each has
   * its own verdict, and sees the data of the earlier ones. The project starts anew after a lab that did not pass, and
   * for a builder with other fields. A recovery must last 1.5 s instead of 5. It takes no adapter and no plug-in.
   */
  shared(): LabBuilder<Own> {
    return new LabBuilder({ ...this.#request, isShared: true }, this.#extensions, {});
  }

  /** Removes the shared project. So does `aethel-chaos/jest` after the last test, or the end of the process. */
  async close(): Promise<void> {
    await this.#shared?.process?.close();
  }

  /** Only a plug-in may also run as processes, without Docker. */
  on(backend: 'containers' | 'processes'): LabBuilder<Own> {
    return this.#with({ backend });
  }

  /** Default: a random one. The variable AETHEL_SEED overrides it. */
  seed(seed: number): LabBuilder<Own> {
    return this.#with({ seed });
  }

  /** Where the directory with the report goes. Default: chaos-results */
  resultsIn(directory: string): LabBuilder<Own> {
    return this.#with({ resultsIn: directory });
  }

  /** Resolves when the system serves and the clients work. */
  start(options: StartOptions = {}): Promise<Lab<Own>> {
    return this.#open(
      options,
      async (run, request) => new Lab<Own>(run, this, await run.call('start', request)),
    );
  }

  /**
   * Records the messages, system calls and services of a clean run, and breaks each once. That takes minutes.
   * @throws AssertionError with the findings and their steps; InconclusiveError for any other verdict but a pass
   */
  async sweep({ signal, progress, ...choices }: SweepOptions & StartOptions = {}): Promise<SweepResult> {
    const swept = await this.#open(
      { ...(signal && { signal }), ...(progress && { progress }) },
      async (run, request) => {
        const result = await run.call('sweep', request, choices);
        await run.close();
        return result;
      },
    );
    const message = [`verdict: ${swept.verdict}`, ...swept.lines].join('\n');
    if (swept.verdict === 'pass') return swept;
    throw swept.verdict === 'fail' ? new AssertionError({ message }) : new InconclusiveError(message);
  }

  async #open<T>(options: StartOptions, begin: (run: LabRun, request: Request) => Promise<T>): Promise<T> {
    const { signal, progress = () => undefined } = options;
    signal?.throwIfAborted();
    const outline = outlineOf(this.#extensions);
    const run = new LabRun(this.#process(), this.#shared !== null, progress, this.#extensions);
    const close = (): Promise<void> => run.close().catch(() => undefined);
    signal?.addEventListener('abort', () => void close(), { once: true });
    try {
      return await begin(run, { ...this.#request, outline });
    } catch (error) {
      await close();
      signal?.throwIfAborted();
      throw error;
    }
  }

  #process(): LabProcess {
    const shared = this.#shared ?? {};
    if (shared.process === undefined || !LabProcess.running.has(shared.process))
      shared.process = new LabProcess();
    const { run } = shared.process;
    if (run && LabRun.open.has(run))
      throw new TypeError('a shared project has one lab at a time; close the other one');
    return shared.process;
  }

  #with<Steps = Own>(changes: Partial<Request>): LabBuilder<Steps> {
    return new LabBuilder({ ...this.#request, ...changes }, this.#extensions, this.#shared);
  }

  #extended<Steps = Own>(kind: keyof Extensions, name: string, added: unknown): LabBuilder<Steps> {
    if (typeof name !== 'string' || added === undefined)
      throw new TypeError('give a name, and then the definition');
    const extensions = this.#extensions;
    if (Object.hasOwn(extensions[kind] ?? {}, name))
      throw new TypeError(`${name} is among the ${kind} already`);
    return new LabBuilder(
      this.#request,
      { ...extensions, [kind]: { ...extensions[kind], [name]: added } },
      this.#shared,
    );
  }
}

function namesOf(who: NodeReferences): readonly string[] {
  return [who].flat().map((one) => (typeof one === 'string' ? one : one.name));
}
