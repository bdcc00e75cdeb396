/**
 * A side container in a node's network namespace. It alone has NET_ADMIN there: it loads the rules, sends the
 * probes and runs the proxy. The node's own container has neither the privilege nor the tools.
 */
import { readFileSync } from 'node:fs';
import type { GenericContainer, StartedTestContainer } from 'testcontainers';
import type { Endpoint } from '../../core/cluster.ts';
import { isPodman } from './engine.ts';
import type { ContainerInspection } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';
import { FaultError } from '../../core/fault.ts';
import type { ProbeReach } from '../matrix.ts';
import { NODE_FLAGS, programFiles, RemoteProxy } from '../proxy/remote-proxy.ts';
import { getTunnelServerArguments } from '../proxy/tunnel.ts';
import { parseTable, renderRemoval } from './nft.ts';
import type { NftTableListing } from './nft.ts';
import { attach, Shell, ShellPool } from './shell.ts';
import type { Streams } from './shell.ts';

/** An answer over a bridge takes microseconds. TCP resends a SYN only after 1 s, so one lost SYN shows as silent. */
const PROBE_SECONDS = 0.7;

const PROBE = readFileSync(new URL('./probe.pl', import.meta.url), 'utf8');
/**
 * Sends ten UDP headers to each host and port. They announce more data than follows, so the rules count them, and the
 * kernel then discards them. A real datagram could confuse the service.
 */
const DATAGRAMS = `use Socket qw(:DEFAULT inet_pton);
while (my ($host, $port) = splice @ARGV, 0, 2) {
  my ($family, $pack) = $host =~ /:/ ? (AF_INET6, \\&pack_sockaddr_in6) : (AF_INET, \\&pack_sockaddr_in);
  socket(my $socket, $family, SOCK_RAW, 17) or die "socket: $!";
  send($socket, pack('n4', $port, $port, 99, 1), 0, $pack->(0, inet_pton($family, $host))) for 1 .. 10;
}`;

export class Sidecar {
  readonly #container: StartedTestContainer;
  readonly #node: string;
  readonly #shells: ShellPool;
  #proxy: Promise<RemoteProxy> | undefined;
  #matchesSockets: Promise<boolean> | undefined;

  private constructor(node: string, container: StartedTestContainer, first: Shell) {
    this.#node = node;
    this.#container = container;
    this.#shells = new ShellPool(first, () => openShell(container));
  }

  /** @param name of the side container; messages use the node's name */
  static async start(
    node: string,
    name: string,
    { Id, State, ResolvConfPath }: ContainerInspection,
    labels: Readonly<Record<string, string>>,
  ): Promise<Sidecar> {
    const { getContainerRuntimeClient } = await import('testcontainers');
    const builder = await faultsContainer();
    if (await isPodman(await getContainerRuntimeClient())) {
      // Podman refuses to join a container that is paused, but it can join the same namespace by its path.
      builder.withNetworkMode(`ns:/proc/${State.Pid}/ns/net`);
      if (ResolvConfPath)
        builder.withBindMounts([{ source: ResolvConfPath, target: '/etc/resolv.conf', mode: 'ro' }]);
    } else {
      builder.withNetworkMode(`container:${Id}`);
    }

    const container = await builder
      .withName(name)
      .withDroppedCapabilities('ALL')
      // The last two are for tcpdump, which sets its groups even if it stays root.
      .withAddedCapabilities('NET_ADMIN', 'NET_RAW', 'SETGID')
      .withLabels({ ...labels })
      // The run's labels already tell Ryuk of it.
      .withAutoCleanup(false)
      .start();
    return new Sidecar(node, container, await openShell(container));
  }

  /** Loads an nft ruleset atomically. Throws FaultError. */
  async load(ruleset: string): Promise<void> {
    await this.shell('nft -f - <<<"$1"', ruleset);
  }

  /**
   * Deletes a table and reads back that it is gone.
   * @returns when the lab heard of the deletion, ms since the epoch. Throws FaultError.
   */
  async unload(table: string): Promise<number> {
    await this.load(renderRemoval(table));
    const at = Date.now();
    await this.shell('tables=$(nft list tables) && ! grep -xF "table inet $1" <<<"$tables"', table);
    return at;
  }

  /** Reads this table from the kernel; null if it does not exist. */
  async readTable(name: string): Promise<NftTableListing | null> {
    const look =
      'if nft list tables | grep -qxF "table inet $1"; then nft -j list table inet "$1"; else echo none; fi';
    const said = await this.shell(look, name);
    return said === 'none' ? null : parseTable(said);
  }

  /** @returns whether a name of the lab's network has an address, as seen from this namespace */
  async resolves(name: string): Promise<boolean> {
    return (await this.shell('timeout 2 getent hosts "$1" >/dev/null; echo $?', name)) === '0';
  }

  /** The proxy in this namespace. The first call starts it. */
  proxy(): Promise<RemoteProxy> {
    return (this.#proxy ??= (async () => {
      const files = programFiles();
      for (const [name, source] of files) await this.shell(`printf %s "$1" >/tmp/${name}`, source);
      const { input, output } = await startIn(this.#container, [
        'node',
        ...NODE_FLAGS,
        `/tmp/${files[0]?.[0]}`,
      ]);
      return new RemoteProxy(input, output);
    })());
  }

  /** Starts the far end of a `Tunnel` in this namespace. */
  startTunnelServer(): Promise<Streams> {
    return startIn(this.#container, ['node', ...getTunnelServerArguments()]);
  }

  /** Whether the kernel has nft_socket. */
  matchesSockets(): Promise<boolean> {
    const table =
      'table inet t { chain c { type filter hook prerouting priority 0; socket transparent 0; }; }';
    return (this.#matchesSockets ??= this.shell('nft --check "$1"', table).then(
      () => true,
      () => false,
    ));
  }

  /** Packets that this namespace has exchanged with others. */
  async countPackets(): Promise<number> {
    const rows = (await this.shell('cat /proc/net/dev', '')).matchAll(/^ *(?!lo:)\S+:((?: *\d+){16})/gm);
    const counts = Array.from(rows, ([, row = '']) => row.trim().split(/ +/).map(Number));
    return counts.reduce((sum, row) => sum + (row[1] ?? 0) + (row[9] ?? 0), 0);
  }

  /** @param argument is $1 of the script. @returns what it printed. Throws FaultError when it fails. */
  async shell(script: string, argument: string, signal?: AbortSignal): Promise<string> {
    return this.#run(['bash', '-c', script, 'sidecar', argument], signal);
  }

  /** Tries to connect to each, all at once, from the node's own address. */
  async probe(targets: readonly Endpoint[], signal?: AbortSignal): Promise<readonly ProbeReach[]> {
    const names = targets.map(({ host, port }) => `${host}:${port}`);
    const output = await this.#run(['perl', '-e', PROBE, '--', String(PROBE_SECONDS), ...names], signal);
    return targets.length === 0 ? [] : (output.split('\n') as ProbeReach[]);
  }

  /** Gives the rules of UDP ports something to count. No service receives it. */
  async sendDatagrams(targets: readonly Endpoint[]): Promise<void> {
    await this.#run([
      'perl',
      '-e',
      DATAGRAMS,
      '--',
      ...targets.flatMap(({ host, port }) => [host, String(port)]),
    ]);
  }

  /** Whether a socket in this namespace is bound to the UDP port. */
  async isBound(port: number, signal?: AbortSignal): Promise<boolean> {
    const look =
      'grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$1") " /proc/net/udp /proc/net/udp6; echo $?';
    return (await this.shell(look, String(port), signal)) === '0';
  }

  /** A TCP connection from this namespace. It closes at once if nobody listens. Destroy `input` to close it. */
  connect({ host, port }: Endpoint): Promise<Streams> {
    const relay = 'exec 3<>"/dev/tcp/$0" || exit; cat <&3 & cat <&0 >&3 & wait -n; kill $(jobs -p)';
    return startIn(this.#container, ['bash', '-c', relay, `${host}/${port}`]);
  }

  async remove(): Promise<void> {
    await this.#container.stop({ timeout: 0, remove: true, removeVolumes: true });
  }

  async #run(command: readonly string[], signal?: AbortSignal): Promise<string> {
    const { exitCode, output } = await this.#shells.run(command, signal);
    if (exitCode !== 0)
      throw new FaultError(`${this.#node}: ${command[0]} ended with ${exitCode}: ${output.trim()}`);
    return output.trim();
  }
}

async function openShell(container: StartedTestContainer): Promise<Shell> {
  const { input, output } = await startIn(container, ['bash']);
  return new Shell(input, output);
}

async function startIn(container: StartedTestContainer, command: string[]): Promise<Streams> {
  const { getContainerRuntimeClient } = await import('testcontainers');
  return attach((await getContainerRuntimeClient()).container.getById(container.getId()), command);
}

async function faultsContainer(): Promise<GenericContainer> {
  const { GenericContainer, PullPolicy } = await import('testcontainers');
  class FaultsContainer extends GenericContainer {
    protected override async beforeContainerCreated(): Promise<void> {
      this.hostConfig.Init = true;
      this.hostConfig.SecurityOpt = ['no-new-privileges:true'];
      this.hostConfig.ReadonlyRootfs = true;
      // for captured packets, and for the here-strings of bash
      this.hostConfig.Tmpfs = { '/tmp': 'rw,noexec,size=16m' };
      this.hostConfig.PidsLimit = 64;
      // When a node dies, the proxy must pass its close on before the engine removes the network.
      this.hostConfig.CpuShares = 16_384;
    }
  }
  return new FaultsContainer(FAULTS_IMAGE).withPullPolicy(PullPolicy.neverPull());
}
