/** A container in which our node runs: what the lab can ask it and do to it beyond what any container allows. */
import { cloneContainer, ContainerNode, createFakedClock, runToEnd } from 'aethel-chaos/docker';
import { FaultError, NodeStartError } from 'aethel-chaos/plugin';
import type {
  PortReaction,
  Death,
  FreezeMethod,
  StateChange,
  StateChecksums,
  StopReport,
} from 'aethel-chaos/plugin';
import type { ContainerNodeContext, ContainerNodeOptions } from 'aethel-chaos/docker';
import { getLogTail } from '../../util/errors.ts';
import { ask, timeOf, tryWriteTo } from '../ask-node.ts';
import type { Bank } from '../bank.ts';
import { isCrash } from '../crash.ts';
import { HTTP_PORT, IDLE_PORTS, LATTICE_PORTS } from '../ports.ts';
import { patienceAmong, watchStart } from '../watch-start.ts';
import type { LatticeNode, StartReport } from '../cluster.ts';

/** The exit code of a container that SIGKILL has ended. */
const KILLED = 137;

/** Where docker-compose.yml mounts the volume that the replicas share. */
export const STATE_ROOT = '/var/lib/aethel';

export interface LatticeModules extends ContainerNodeContext {
  readonly apiToken: string | null;
  readonly bank: Bank | null;
  readonly nodes: readonly LatticeContainer[];
  /** The lab runs in the nodes' network, and their containers are somebody else's. */
  readonly isAdopted: boolean;
}

/** The URL of a node that does not run. Its last one will not do: the engine may give that to another node. */
const NOWHERE = 'http://127.0.0.1:1';
const ABANDONED = 'it was given up';

export class LatticeContainer extends ContainerNode implements LatticeNode {
  readonly idlePorts = IDLE_PORTS;
  readonly clock = createFakedClock(this, () => timeOf({ url: this.url, apiToken: this.#lattice.apiToken }));
  /** It is armed with a failpoint, so an end by SIGKILL is no death. */
  expectsSigkill = false;
  readonly #lattice: LatticeModules;
  #stateDirectory: string | null = null;
  #isPinned = false;
  #isWiped = false;
  /** `failed`: it ended before it served. That is a failed start, and no death. */
  #phase: 'starting' | 'failed' | 'served' = 'starting';
  #started: StartReport = { launchedAt: 0 };
  /** the last one that it had */
  #url = '';

  constructor(lattice: LatticeModules, options: Omit<ContainerNodeOptions, 'ports'>) {
    super(lattice, { ...options, ports: LATTICE_PORTS });
    this.#lattice = lattice;
  }

  get url(): string {
    if (!this.isUp) return NOWHERE;
    const { host, port } = this.#lattice.isAdopted
      ? { host: this.address, port: HTTP_PORT }
      : this.endpoint('http');
    return (this.#url = `${this.#lattice.bank === null ? 'http' : 'https'}://${host}:${port}`);
  }

  override get clientRole(): string {
    return 'http';
  }

  override get freezeMethods(): readonly FreezeMethod[] {
    return this.#lattice.isAdopted ? super.freezeMethods : [...super.freezeMethods, 'sigstop'];
  }

  /** Its slot is known after its first start. */
  override get stateDirectory(): string {
    return this.#stateDirectory ?? STATE_ROOT;
  }

  override get mayRefuse(): boolean {
    return this.#phase !== 'served';
  }

  override probe(limitMs: number): Promise<PortReaction> {
    return ask(this.isUp ? this.url : this.#url, limitMs);
  }

  /** Resolves when it serves. @throws NodeStartError */
  override async start(before?: () => Promise<void>): Promise<StartReport> {
    await this.awaitRestart();
    if (this.state !== 'stopped') return this.#started;
    const isAnotherFree = this.#lattice.nodes.some((node) => node !== this && (!node.isUp || node.#isPinned));
    if (this.#isWiped && isAnotherFree && !this.#isPinned) await this.pin(this.stateDirectory);
    this.#isWiped = false;
    this.#phase = 'starting';
    await super.start(before);
    return this.untilServing();
  }

  /**
   * Gives the stopped node a fixed state directory. A replica whose own slot is empty takes any free one with a state,
   * and so another node's identity, but the history needs a name to mean one state. A pinned node locks no slot.
   */
  async pin(directory: string, volumes: Readonly<Record<string, string>> = {}): Promise<void> {
    [this.#isPinned, this.#stateDirectory] = [true, directory];
    await this.recreate({ env: { AETHEL_STATE_SLOTS: '', AETHEL_STATE_DIR: directory }, volumes });
  }

  /** @throws NodeStartError, FaultError */
  async untilServing(): Promise<StartReport> {
    const { apiToken, bank, nodes, isAdopted } = this.#lattice;
    const patience = patienceAmong(nodes.length);
    const url = this.isUp ? this.url : this.#url;
    const over = async (): Promise<string | null> => {
      if (this.isAbandoned) return ABANDONED;
      return this.#phase === 'failed' || !this.isUp ? 'it ended' : null;
    };
    const seen = (await over()) ?? (await watchStart({ url: () => url, apiToken, over, ...patience }));
    if (seen === ABANDONED) return this.#started;
    if (seen === null || typeof seen === 'string') {
      // Its restart policy would keep trying.
      if (!isAdopted) await this.kill();
      const reason = seen ?? `it does not serve within ${patience.budgetMs} ms`;
      throw new NodeStartError(this.name, reason, await this.logs());
    }
    this.#phase = 'served';
    this.#started = { launchedAt: this.launchedAt };
    if (!this.#isPinned && !isAdopted) this.#noteSlot(seen.slot);
    await bank?.admitNewcomers(nodes);
    return this.#started;
  }

  override async stop(): Promise<StopReport> {
    const served = this.#phase === 'served' && this.isUp;
    const report = await super.stop();
    if (served && isCrash(report.exitCode, null))
      this.reportDeath({ node: this.name, exitCode: report.exitCode, said: getLogTail(await this.logs()) });
    return report;
  }

  /** Resolves when it serves again, or when it is clear that nothing restarts it. */
  override async crash(): Promise<number> {
    const at = await super.crash();
    this.#phase = 'starting';
    await this.awaitRestart();
    if (this.isUp) await this.untilServing();
    return at;
  }

  async image(): Promise<string> {
    return (await this.inspect()).Config.Image;
  }

  /** Ends it, and starts it on the same state from another image. */
  async changeImage(image: string): Promise<StartReport> {
    await this.stop();
    await this.recreate({ image });
    return this.start();
  }

  tryWrite(characters: number): ReturnType<typeof tryWriteTo> {
    return tryWriteTo({ url: this.url, apiToken: this.#lattice.apiToken }, characters);
  }

  /** Runs `aethel` with the node's settings, as its operator would. @returns what it printed. @throws FaultError */
  async runCommand(args: readonly string[]): Promise<string> {
    const { code, output } = await (this.isUp ? this.#runInside(args) : this.#runInClone(args));
    if (code !== 0) throw new FaultError(`aethel ${args.join(' ')} failed at ${this.name}: ${output}`);
    return output;
  }

  override changeState(change: StateChange): Promise<StateChecksums> {
    this.#isWiped ||= change === 'wipe';
    return super.changeState(change);
  }

  override runInStateDirectory(script: string): Promise<string> {
    if (this.#lattice.isAdopted) throw new FaultError("the state of an adopted node is the user's");
    return super.runInStateDirectory(script);
  }

  protected override reportDeath(death: Death): void {
    // The engine may have restarted it before the event with its exit code came.
    if (this.expectsSigkill && (death.exitCode ?? KILLED) === KILLED) return;
    if (this.#phase === 'served') super.reportDeath(death);
    else this.#phase = 'failed';
  }

  async #runInside(args: readonly string[]): ReturnType<typeof runToEnd> {
    const { engine, apiToken } = this.#lattice;
    const env = { AETHEL_API_TOKEN: apiToken ?? '' };
    const command = ['env', '-u', 'AETHEL_API_TOKEN_FILE', 'aethel', ...args];
    const container = engine.container.getById(this.id);
    const { exitCode, output } = await engine.container.exec(container, command, { env });
    return { code: exitCode, output };
  }

  /** The clone has no network, or it could take the address of the stopped node. */
  async #runInClone(args: readonly string[]): ReturnType<typeof runToEnd> {
    const original = await this.inspect();
    const offline = {
      ...original,
      HostConfig: {
        ...original.HostConfig,
        NetworkMode: 'none',
        PortBindings: {},
        RestartPolicy: { Name: 'no' },
      },
      NetworkSettings: { ...original.NetworkSettings, Networks: {} },
    };
    const clone = await cloneContainer(this.#lattice.engine, offline, {
      name: `${original.Name.slice(1)}-command`,
      command: args,
      env: { AETHEL_STATE_SLOTS: '', AETHEL_STATE_DIR: this.stateDirectory },
    });
    return runToEnd(clone);
  }

  #noteSlot(slot: number | null): void {
    const directory = slot === null ? STATE_ROOT : `${STATE_ROOT}/slot-${slot}`;
    if ((this.#stateDirectory ??= directory) !== directory)
      throw new FaultError(`${this.name} came back on ${directory} instead of ${this.#stateDirectory}`);
  }
}
