/** A container of a target, with what the target's file says about its service. */
import { isDeepStrictEqual } from 'node:util';
import { ContainerNode } from '../backends/docker/node.ts';
import type { ContainerNodeContext, ContainerNodeOptions } from '../backends/docker/node.ts';
import { createFakedClock } from '../backends/docker/clock.ts';
import type { StableEndpoint } from '../backends/docker/network/proxied.ts';
import type { PortReaction, Endpoint, NodeClock } from '../core/cluster.ts';
import { lastWordsIn } from '../core/run/diagnosis.ts';
import { isTcp, numberOf } from '../core/util/port.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { FaultError } from '../core/fault.ts';
import type { AdapterNode } from '../workloads/adapter/adapter-types.ts';
import { untilAborted } from '../core/util/poll.ts';
import type { Probe } from './probe.ts';
import { commandOf } from './project.ts';
import type { Service, Description } from './target.ts';

type TargetModules = ContainerNodeContext & {
  readonly target: Description;
  readonly nodes: readonly TargetNode[];
  readonly stableEndpoints: readonly StableEndpoint[];
  trouble(node: TargetNode, probe: Probe, timeoutMs?: number): Promise<string | null>;
};

/** The engine's default. */
const HEALTH_TIMEOUT_MS = 30_000;
/** `date` must see what the node's programs see, so each of them must have loaded the library. */
const TIME = `for p in /proc/[0-9]*; do grep -qs 'docker-init\\|podman-init\\|tini\\|dumb-init' $p/comm ||
  ! grep -qs . $p/maps || grep -qs faketime $p/maps || ! [ -e $p/maps ] || exit 1; done; date +%s%3N`;
/** A command takes this long on a busy machine. */
const TIME_ERROR_MS = 1_000;

export class TargetNode extends ContainerNode implements AdapterNode {
  readonly service: Service;
  /** A process that starts later has another drift, so no command could prove one. */
  readonly clock: NodeClock = {
    ...createFakedClock(this, async () => Number(await this.runInside(TIME)) || null),
    errorMs: TIME_ERROR_MS,
    canDrift: false,
  };
  readonly #cluster: TargetModules;

  constructor(cluster: TargetModules, service: Service, options: Omit<ContainerNodeOptions, 'ports'>) {
    super(cluster, { ...options, ports: service.ports });
    this.service = service;
    this.#cluster = cluster;
  }

  override get stateDirectory(): string | null {
    return this.service.disk ?? null;
  }

  override async runInStateDirectory(script: string): Promise<string> {
    const own = await this.findStateVolume();
    for (const other of this.#cluster.nodes)
      if (
        other.state === 'running' &&
        isDeepStrictEqual(await other.findStateVolume().catch(() => null), own)
      )
        throw new FaultError(`${other.name} runs on the state of ${this.name}`);
    return super.runInStateDirectory(script);
  }

  override get clientRole(): string {
    const { port } = this.#cluster.target.clients;
    return Object.hasOwn(this.ports, port) ? port : super.clientRole;
  }

  stableEndpoint(role = this.clientRole): Endpoint {
    const found = this.#cluster.stableEndpoints.find((one) => one.node === this.name && one.role === role);
    return found === undefined ? this.endpoint(role) : { host: '127.0.0.1', port: found.proxy.port };
  }

  /** Only while it is frozen. Whether it gets ready after a fault is a finding about the target, not evidence. */
  override async probe(limitMs: number): Promise<PortReaction | null> {
    const { ready } = this.service;
    if (ready === undefined || this.state !== 'frozen') return null;
    return (await this.#cluster.trouble(this, ready, limitMs)) === null ? 'answered' : 'silent';
  }

  /** @returns null if it is ready now, else why not */
  async whyNotReady(): Promise<string | null> {
    if (this.state !== 'running') return this.state;
    if (await this.#hasLostNetwork())
      return `its network ended with ${this.networkOwner.name}; it must restart to join the new one`;
    if (this.service.ready !== undefined) return this.#cluster.trouble(this, this.service.ready);
    const unhealthy = await this.#whyUnhealthy();
    if (unhealthy !== null) return `health check: ${unhealthy}`;
    // An image may expose ports that nothing listens on, so one open port is enough.
    const forClients = this.ports[this.#cluster.target.clients.port];
    const ports = forClients === undefined ? Object.values(this.ports) : [forClients];
    return ports.length === 0 || (await this.#isAnyOpen(ports))
      ? null
      : `nobody listens on ${ports.join(', ')}`;
  }

  async listens(role = this.clientRole, signal?: AbortSignal): Promise<boolean> {
    // The kernel of a frozen node still accepts connections.
    return this.state !== 'frozen' && this.#isAnyOpen([this.ports[role] ?? 0], signal);
  }

  protected override extractExitMessage(log: string): string {
    return lastWordsIn(log);
  }

  async #isAnyOpen(ports: readonly Service['ports'][string][], signal?: AbortSignal): Promise<boolean> {
    const reaches = await this.sidecar.probe(
      ports.filter(isTcp).map((port) => ({ host: this.address, port })),
      signal,
    );
    for (const port of ports)
      if (!isTcp(port) && (await this.sidecar.isBound(numberOf(port), signal))) return true;
    return reaches.includes('open');
  }

  async #hasLostNetwork(): Promise<boolean> {
    if (this.networkOwner === this) return false;
    const [own, owner] = await Promise.all([this.status(), this.networkOwner.status()]);
    return owner.life === null || Date.parse(owner.life) > Date.parse(own.life ?? '');
  }

  /** Runs the container's health check. The engine's own verdict may be older than the last fault. */
  async #whyUnhealthy(): Promise<string | null> {
    const { Test = [], Timeout = 0 } = (await this.inspect()).Config.Healthcheck ?? {};
    const command = commandOf(Test);
    if (command === null) return null;
    const running = this.exec(command);
    return untilAborted(running, AbortSignal.timeout(Math.ceil(Timeout / 1e6) || HEALTH_TIMEOUT_MS)).then(
      ({ exitCode, output }) => (exitCode === 0 ? null : `${exitCode} ${output.slice(0, 200)}`.trim()),
      errorMessage,
    );
  }
}
