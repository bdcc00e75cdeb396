/** One run of the lab whose steps come from a test, call by call. ../api/lab.ts describes the calls. */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe } from '../api/protocol.ts';
import type { Commands, Request, UncheckedStep } from '../api/protocol.ts';
import type { LabResult, SweepOptions, SweepResult } from '../api/types.ts';
import type { Invoke } from '../workloads/custom/host.ts';
import { handleOf } from '../workloads/custom/module.ts';
import type { NodeHandle } from '../workloads/custom/types.ts';
import type { Cluster } from '../core/cluster.ts';
import { parseSpec } from '../core/fault-kind.ts';
import { getNamedNodes } from '../core/fault-spec.ts';
import { poll } from '../core/util/poll.ts';
import type { WorkloadClients } from '../core/workload.ts';
import type { RunContext } from '../core/lab.ts';
import { specsOf } from '../core/nemesis/schedule.ts';
import type { Schedule } from '../core/nemesis/schedule.ts';
import type { InjectedFault, Nemesis } from '../core/nemesis/nemesis.ts';
import { play } from '../core/nemesis/play.ts';
import { diagnosisLines } from '../core/run/diagnosis.ts';
import type { SharedCluster } from '../core/run/shared-cluster.ts';
import type { Frame } from '../explore/written.ts';
import { linkWith } from '../faults/link.ts';
import { runAndReport } from '../report/write.ts';
import type { Run } from '../core/run/results.ts';
import { FILES } from '../core/run/run-directory.ts';
import { scheduleOf } from '../core/run/run.ts';
import type { RunOptions } from '../core/run/run.ts';
import { STABLE_MS, sweep } from '../sweep/command.ts';
import { createSubject } from './subject.ts';

interface Started {
  readonly lab: RunContext;
  readonly clients: readonly WorkloadClients[];
  readonly nemesis: Nemesis;
  /** @throws BadFileError */
  readonly plan: (steps: readonly UncheckedStep[]) => Schedule['steps'];
}

const SEED_MAX = 0xffff_ffff;
/** In a shared project, the clients work this long before a fault. Later tests would show a relapse. */
const SHARED_CALM_MS = 1_000;

export class Session implements Commands {
  readonly #progress: (line: string) => void;
  readonly #invoke: Invoke;
  readonly #shared: SharedCluster;
  readonly #aborting = new AbortController();
  readonly #finishing = Promise.withResolvers<void>();
  readonly #faults = new Map<number, InjectedFault>();
  #isFinishing = false;
  #sweeping: Promise<SweepResult> | null = null;
  #directory: string | null = null;
  #ids = 0;
  #started: Started | null = null;
  #outcome: Promise<LabResult> | null = null;
  /** known before the clients start, because the test's functions may ask for its nodes */
  #cluster: Cluster | null = null;

  /** @param invoke calls a function of the test */
  constructor(progress: (line: string) => void, invoke: Invoke, shared: SharedCluster) {
    this.#shared = shared;
    this.#invoke = invoke;
    this.#progress = progress;
  }

  async start(request: Request): ReturnType<Commands['start']> {
    const starting = Promise.withResolvers<Started>();
    const seed = seedOf(request);
    this.#outcome = this.#run(request, seed, starting.resolve).then(
      (run) => ((this.#directory = run.directory), outcomeOf(run)),
    );
    this.#started = await this.#during(starting.promise);
    return { nodes: this.#started.lab.cluster.nodes.map(({ name }) => name), seed };
  }

  sweep(request: Request, choices: SweepOptions): Promise<SweepResult> {
    const { claims, variables, resultsIn = 'chaos-results' } = request;
    if ('containers' in request.subject)
      throw new TypeError('a sweep needs a compose project, which it can start anew');
    const sweeping = async (): Promise<SweepResult> => {
      await this.#shared.close();
      const { target, nodes } = await this.#createSubject(request, STABLE_MS);
      const frame = { ...(claims && { claims }), ...(variables && { variables }) } as Frame;
      const [signal, progress, seed] = [this.#aborting.signal, this.#progress, seedOf(request)];
      return sweep(target, {
        ...choices,
        nodes,
        seed,
        frame,
        out: null,
        resultsIn: path.resolve(resultsIn),
        signal,
        progress,
      });
    };
    return (this.#sweeping = sweeping());
  }

  async inject(given: UncheckedStep): ReturnType<Commands['inject']> {
    const [step, ...more] = this.#plan([given]);
    if (step?.do !== 'fault' || more.length > 0 || ['after', 'at', 'for'].some((time) => time in given))
      throw new TypeError('inject takes one fault, without times; use play for other steps');
    const fault = await this.#during(this.#parts.nemesis.inject(step));
    const { id, spec } = fault.step;
    this.#faults.set(id, fault);
    if (fault.begunAt === null) await this.heal(id);
    return { id, nodes: spec.isolated ?? getNamedNodes(spec) };
  }

  async heal(id: number): Promise<void> {
    const { doubts = [] } = (await this.#during(Promise.resolve(this.#faults.get(id)?.heal()))) ?? {};
    await this.#during(this.#parts.nemesis.recover());
    if (doubts.length === 0) return;
    const lines = ['the fault is not proven', ...doubts.map((doubt) => `  ${doubt}`)];
    throw new Error(describe(lines, await this.finish()));
  }

  run(given: readonly UncheckedStep[]): Promise<void> {
    const [steps, { nemesis }] = [this.#plan(given), this.#parts];
    if (!nemesis.isIdle) throw new TypeError('heal all faults before you call run()');
    return this.#during(play(nemesis, steps));
  }

  async leader(): Promise<string | null> {
    return (await this.#parts.lab.cluster.findLeader?.()) ?? null;
  }

  async status(name: string, wanted: Parameters<Commands['status']>[1]): ReturnType<Commands['status']> {
    const { clients, lab } = this.#parts;
    const asking = clients.find((one) => one.status !== undefined);
    if (asking === undefined) throw new TypeError('the nodes of this target have no status');
    let last = null as Awaited<ReturnType<Commands['status']>>;
    const isOver = async (): Promise<true | null> => {
      last = (await asking.status?.(name)) as typeof last;
      return Object.entries(wanted?.waitFor ?? {}).every(([field, value]) => last?.[field] === value) || null;
    };
    await poll(isOver, { everyMs: 50, budgetMs: wanted?.limitMs ?? 0, signal: lab.signal });
    return last;
  }

  async endpoint(name: string, role: string | null): ReturnType<Commands['endpoint']> {
    return this.#nodeOf(name).endpoint(role ?? undefined);
  }

  exec(name: string, command: readonly string[]): ReturnType<Commands['exec']> {
    return this.#nodeOf(name).exec(command);
  }

  /** After the run, its directory has them. */
  async logs(name: string): Promise<string> {
    const node = this.#nodeOf(name);
    return this.#directory === null
      ? node.logs()
      : readFileSync(path.join(this.#directory, `${name}.log`), 'utf8');
  }

  finish(): Promise<LabResult> {
    this.#isFinishing = true;
    this.#finishing.resolve();
    return this.#outcome ?? Promise.reject(new Error('the lab has not started'));
  }

  async close(): Promise<void> {
    const ended = this.end();
    await ended.catch(() => undefined);
    const leftovers = await this.#shared.close();
    if (leftovers.length > 0) throw new Error(`left behind: ${leftovers.join(', ')}`);
    return ended;
  }

  async end(): Promise<void> {
    if (
      this.#started?.nemesis.isIdle === false &&
      !this.#isFinishing &&
      !this.#started.nemesis.signal.aborted
    )
      console.error(
        'aethel-chaos: a lab was closed with a fault in force, so that is not proven and nothing is judged',
      );
    this.abort(new Error('the lab is closed'));
    await this.#sweeping?.catch(() => null);
    const outcome = await this.#outcome?.catch(() => null);
    if (outcome?.verdict === 'interrupted' && outcome.reasons.length > 0)
      throw new Error(describe(outcome.reasons, outcome));
  }

  abort(reason: Error): void {
    this.#aborting.abort(reason);
  }

  async #run(request: Request, seed: number, started: (parts: Started) => void): Promise<Run> {
    const [{ signal }, progress] = [this.#aborting, this.#progress];
    const { target: plain, nodes } = await this.#createSubject(request);
    const asking = linkWith(async (id, text) => {
      const { value } = await this.#invoke({ path: ['predicates', String(id)], context: { text } }, signal);
      return value === true;
    });
    const target = { ...plain, faults: [...plain.faults, asking] };
    const {
      isShared = false,
      claims,
      variables,
      prepareFor = [],
      backend = 'containers',
      resultsIn = 'chaos-results',
    } = request;
    const fixed = { target, nodes, seed, rounds: 1, durationMs: null };
    const parse = (steps: readonly UncheckedStep[]): RunOptions['scenario'] =>
      target.parse(
        {
          name: 'test',
          hypothesis: 'A test chose the steps.',
          steps,
          ...(claims && { claims }),
          ...(variables && { variables }),
        },
        { file: 'Lab', nodes },
      );
    const calmed = (step: UncheckedStep): UncheckedStep =>
      isShared && !('at' in step) ? { after: SHARED_CALM_MS, ...step } : step;
    // A step may also be a fault as schedule.json has it.
    const plan: Started['plan'] = (steps) =>
      steps.some((step) => 'kind' in step)
        ? steps.map((step, id) => ({
            id,
            do: 'fault',
            round: id + 1,
            at: 2_000,
            holdMs: 5_000,
            spec: parseSpec(target.faults, step),
          }))
        : scheduleOf({ ...fixed, scenario: parse(steps.map(calmed)) }).steps;
    const prepared = prepareFor.flatMap((step) => plan([step]));
    const options: RunOptions = {
      ...fixed,
      scenario: parse([]),
      preparation: { faults: specsOf({ steps: prepared }) },
      backend,
      resultsIn: path.resolve(resultsIn),
      signal,
      progress,
      act: (nemesis, clients) => {
        started({ lab: nemesis.lab, clients, nemesis, plan });
        return Promise.race([
          this.#finishing.promise,
          nemesis.signal.aborted || once(nemesis.signal, 'abort'),
        ]).then(() => undefined);
      },
    };
    const { subject, use, scale } = request;
    const key = JSON.stringify([subject, use, scale, variables, prepareFor]);
    return isShared ? this.#shared.run(options, key, runAndReport) : runAndReport(options);
  }

  #createSubject(request: Request, stableMs?: number): ReturnType<typeof createSubject> {
    const { outline = { workloads: {}, checks: {}, faults: {} } } = request;
    const invokerOn = (cluster: Cluster): Invoke => ((this.#cluster = cluster), this.#invoke);
    const options = { signal: this.#aborting.signal, progress: this.#progress };
    return createSubject(request, { source: 'Lab', outline, invokerOn }, options, stableMs);
  }

  /** If the run ends first, this throws its reasons. */
  #during<T>(work: Promise<T>): Promise<T> {
    const ended = async (): Promise<never> => {
      const outcome = await (this.#outcome ?? Promise.reject(new Error('the lab has not started')));
      const lines = [`the run has ended: ${outcome.verdict}`, ...outcome.reasons.map((line) => `  ${line}`)];
      throw new Error(describe(lines, outcome));
    };
    const failed = (error: unknown): Promise<never> =>
      this.#started?.nemesis.signal.aborted === true ? ended() : Promise.reject(error);
    return Promise.race([work.catch(failed), ended()]);
  }

  /** @returns steps with new ids. @throws BadFileError */
  #plan(given: readonly UncheckedStep[]): Schedule['steps'] {
    if (this.#isFinishing)
      throw new TypeError('the lab has finished; inject faults before you check a claim');
    if (given.length === 0) throw new TypeError('run() needs at least one step');
    return this.#parts.plan(given).map((step) => ({ ...step, id: this.#ids++ }));
  }

  get #parts(): Started {
    if (this.#started === null) throw new Error('the lab has not started');
    return this.#started;
  }

  #nodeOf(name: string): NodeHandle {
    const cluster = this.#cluster ?? this.#parts.lab.cluster;
    return handleOf(cluster, name);
  }
}

function seedOf(request: Request): number {
  const seed = Number(process.env['AETHEL_SEED'] || (request.seed ?? randomInt(SEED_MAX)));
  if (Number.isInteger(seed) && seed >= 0 && seed <= SEED_MAX) return seed;
  throw new RangeError(`a seed must be a whole number from 0 to ${SEED_MAX}`);
}

function outcomeOf({ results, proofs, directory }: Run): LabResult {
  const { verdict, reasons, checks, aborts, cleanUp, seed } = results;
  const unproven = results.unproven;
  return {
    verdict,
    reasons,
    doubts: [
      ...aborts,
      ...(proofs.length === 0 && aborts.length === 0 ? ['no fault was injected'] : []),
      ...(verdict === 'interrupted'
        ? ['the lab was closed before its verdict; did the test time out, or lack an await?']
        : []),
      ...(unproven === null ? [] : [unproven]),
      ...checks.flatMap(({ checker, violations }) =>
        checker === 'limits' ? violations.map(({ what }) => what) : [],
      ),
      ...cleanUp.leftovers.map((what) => `left behind: ${what}`),
    ],
    checks: checks.map((check) => ({
      name: check.checker,
      verdict: check.verdict,
      detail: check.detail,
      counterexamples: check.violations.map(({ what }) => what),
    })),
    diagnosis: results.diagnosis === undefined ? [] : diagnosisLines(results.diagnosis),
    seed,
    report: path.join(directory, FILES.report),
  };
}
