/**
 * A sidecar (also called a side container) is a helper container that the lab starts in the network namespace of each
 * node. The sidecar loads the firewall rules of network faults, probes connections to other nodes, and runs the proxy
 * for faults such as delays. Only the sidecar has the capability NET_ADMIN and the necessary tools, so the node's own
 * container and image stay unchanged.
 */
import { readFileSync } from 'node:fs';
import type { GenericContainer, StartedTestContainer } from 'testcontainers';
import type { Endpoint } from '../../core/cluster.ts';
import { isPodman } from './engine.ts';
import type { ContainerInspection } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';
import { FaultError } from '../../core/fault.ts';
import type { ProbeReach } from '../probe-matrix.ts';
import { getProxyProgramArchive, PROXY_MAIN_FILE } from '../proxy/program-archive.ts';
import { PROXY_NODE_FLAGS, RemoteProxy } from '../proxy/remote-proxy.ts';
import { getTunnelServerArguments } from '../proxy/tunnel.ts';
import { parseTable, renderRemoval } from './nft.ts';
import type { NftTableListing } from './nft.ts';
import { startAttachedProcess, Shell, ShellPool } from './shell.ts';
import type { ProcessStreams } from './shell.ts';

/**
 * How long a probe waits for its connection. Over a Docker bridge, a response takes microseconds. TCP resends a SYN
 * only after one second, so with this timeout a single lost SYN makes the probe report `silent`.
 */
const PROBE_TIMEOUT_SECONDS = 0.7;

const PROBE_PROGRAM = readFileSync(new URL('./probe.pl', import.meta.url), 'utf8');

/**
 * A Perl program that sends ten invalid UDP packets to each host and port in its arguments. Each packet is only a
 * header that announces more data than follows. The firewall rules count such a packet, and the receiving kernel then
 * discards it. A valid datagram could confuse the service.
 *
 * For each pair of arguments, the program opens a raw IPv4 or IPv6 socket for UDP, which is protocol 17. The header
 * consists of the source port, the destination port, the false length 99 and the checksum 1.
 */
const SEND_DATAGRAMS_PROGRAM = `use Socket qw(:DEFAULT inet_pton);
while (my ($host, $port) = splice @ARGV, 0, 2) {
  my ($family, $pack) = $host =~ /:/ ? (AF_INET6, \\&pack_sockaddr_in6) : (AF_INET, \\&pack_sockaddr_in);
  socket(my $socket, $family, SOCK_RAW, 17) or die "socket: $!";
  send($socket, pack('n4', $port, $port, 99, 1), 0, $pack->(0, inet_pton($family, $host))) for 1 .. 10;
}`;

/** Matches the line of each interface in /proc/net/dev, except loopback, and captures the line's 16 counters. */
const INTERFACE_LINE_PATTERN = /^ *(?!lo:)\S+:((?: *\d+){16})/gm;
const RECEIVED_PACKETS_INDEX = 1;
const SENT_PACKETS_INDEX = 9;

const MAX_PROCESSES = 64;

/**
 * This is 16 times the default CPU share. When a node dies, the container engine soon removes its network. The proxy
 * must run before that, to close the clients' connections.
 */
const CPU_SHARES = 16_384;

export class Sidecar {
  readonly #container: StartedTestContainer;
  readonly #nodeName: string;
  readonly #shells: ShellPool;
  #cachedProxy: Promise<RemoteProxy> | undefined;
  #cachedSocketMatchSupport: Promise<boolean> | undefined;

  private constructor(nodeName: string, container: StartedTestContainer, firstShell: Shell) {
    this.#nodeName = nodeName;
    this.#container = container;
    this.#shells = new ShellPool(firstShell, () => openSidecarShell(container));
  }

  /**
   * Starts a sidecar in the network namespace of a node's container.
   *
   * @param nodeName The name that appears in error messages.
   * @param containerName The name of the new container.
   */
  static async start(
    nodeName: string,
    containerName: string,
    nodeInspection: ContainerInspection,
    labels: Readonly<Record<string, string>>,
  ): Promise<Sidecar> {
    const { getContainerRuntimeClient } = await import('testcontainers');
    const builder = await createContainerBuilder();
    const engine = await getContainerRuntimeClient();

    if (await isPodman(engine)) {
      // Podman refuses to join the network of a paused container, but it can join the same namespace by its path.
      builder.withNetworkMode(`ns:/proc/${nodeInspection.State.Pid}/ns/net`);
      // The sidecar must resolve names in the same way as the node.
      const resolvConfPath = nodeInspection.ResolvConfPath;
      if (resolvConfPath)
        builder.withBindMounts([{ source: resolvConfPath, target: '/etc/resolv.conf', mode: 'ro' }]);
    } else {
      builder.withNetworkMode(`container:${nodeInspection.Id}`);
    }

    const container = await builder
      .withName(containerName)
      .withDroppedCapabilities('ALL')
      // tcpdump needs NET_RAW, and also SETGID, because it sets its groups even if it stays root.
      .withAddedCapabilities('NET_ADMIN', 'NET_RAW', 'SETGID')
      .withLabels({ ...labels })
      // The container is already cleaned up through its labels (see ./ryuk.ts).
      .withAutoCleanup(false)
      .start();

    const firstShell = await openSidecarShell(container);
    return new Sidecar(nodeName, container, firstShell);
  }

  /**
   * Applies an nftables script atomically.
   *
   * @throws FaultError if `nft` rejects the script
   */
  async applyRuleset(ruleset: string): Promise<void> {
    await this.runScript('nft -f - <<<"$1"', ruleset);
  }

  /**
   * Deletes an nftables table, and checks that the table is gone.
   *
   * @returns the time at which the deletion was confirmed, in milliseconds since the epoch
   * @throws FaultError if the table still exists
   */
  async deleteTable(tableName: string): Promise<number> {
    await this.applyRuleset(renderRemoval(tableName));
    const deletedAt = Date.now();

    const failIfTableExistsScript = 'tables=$(nft list tables) && ! grep -xF "table inet $1" <<<"$tables"';
    await this.runScript(failIfTableExistsScript, tableName);
    return deletedAt;
  }

  /** Reads an nftables table from the kernel. Returns null if the table does not exist. */
  async readTable(tableName: string): Promise<NftTableListing | null> {
    const listTableScript =
      'if nft list tables | grep -qxF "table inet $1"; then nft -j list table inet "$1"; else echo none; fi';
    const output = await this.runScript(listTableScript, tableName);
    return output === 'none' ? null : parseTable(output);
  }

  /** Returns whether a host name can be resolved from the node's namespace. */
  async canResolve(hostName: string): Promise<boolean> {
    const lookupExitCode = await this.runScript('timeout 2 getent hosts "$1" >/dev/null; echo $?', hostName);
    return lookupExitCode === '0';
  }

  /** Returns the proxy that runs in the node's namespace. The first call starts the proxy. */
  ensureProxy(): Promise<RemoteProxy> {
    this.#cachedProxy ??= this.#startProxy();
    return this.#cachedProxy;
  }

  /** Starts the process through which a `Tunnel` (../proxy/tunnel.ts) reaches the ports in the node's namespace. */
  startTunnelServer(): Promise<ProcessStreams> {
    return startSidecarProcess(this.#container, ['node', ...getTunnelServerArguments()]);
  }

  /** Returns whether the kernel has the module nft_socket, with which a rule can test for a listening socket. */
  canMatchSockets(): Promise<boolean> {
    // `nft --check` tests this rule against the kernel without installing it, and fails if the module is missing.
    const sampleTable =
      'table inet t { chain c { type filter hook prerouting priority 0; socket transparent 0; }; }';
    this.#cachedSocketMatchSupport ??= this.runScript('nft --check "$1"', sampleTable).then(
      () => true,
      () => false,
    );
    return this.#cachedSocketMatchSupport;
  }

  /** Returns the number of packets that the node's namespace has sent and received, without loopback traffic. */
  async countPackets(): Promise<number> {
    const statistics = await this.runScript('cat /proc/net/dev', '');

    let packetCount = 0;
    for (const [, countersText = ''] of statistics.matchAll(INTERFACE_LINE_PATTERN)) {
      const counters = countersText.trim().split(/ +/).map(Number);
      packetCount += counters[RECEIVED_PACKETS_INDEX] ?? 0;
      packetCount += counters[SENT_PACKETS_INDEX] ?? 0;
    }
    return packetCount;
  }

  /**
   * Runs a bash script in the sidecar, and returns its output.
   *
   * @param argument The script gets this value as $1.
   * @throws FaultError if the script fails
   */
  async runScript(script: string, argument: string, signal?: AbortSignal): Promise<string> {
    // bash assigns 'sidecar' to $0, and `argument` to $1.
    return this.#runCommand(['bash', '-c', script, 'sidecar', argument], signal);
  }

  /** Tries to connect from the node's address to all endpoints at once, and returns the outcomes in the same order. */
  async probe(endpoints: readonly Endpoint[], signal?: AbortSignal): Promise<readonly ProbeReach[]> {
    const addresses = endpoints.map(({ host, port }) => `${host}:${port}`);
    const command = ['perl', '-e', PROBE_PROGRAM, '--', String(PROBE_TIMEOUT_SECONDS), ...addresses];
    const output = await this.#runCommand(command, signal);
    return endpoints.length === 0 ? [] : (output.split('\n') as ProbeReach[]);
  }

  /** Sends UDP packets that the firewall rules at the endpoints can count, but that no service receives. */
  async sendDatagrams(endpoints: readonly Endpoint[]): Promise<void> {
    const hostsAndPorts = endpoints.flatMap(({ host, port }) => [host, String(port)]);
    await this.#runCommand(['perl', '-e', SEND_DATAGRAMS_PROGRAM, '--', ...hostsAndPorts]);
  }

  /** Returns whether a socket in the node's namespace is bound to the UDP port. */
  async isUdpPortBound(port: number, signal?: AbortSignal): Promise<boolean> {
    // Each line of these files has an index, and then the socket's local address and port in hexadecimal.
    const findSocketScript =
      'grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$1") " /proc/net/udp /proc/net/udp6; echo $?';
    const grepExitCode = await this.runScript(findSocketScript, String(port), signal);
    return grepExitCode === '0';
  }

  /**
   * Opens a TCP connection from the node's namespace. The streams close immediately if nothing listens at the endpoint.
   * To close the connection, destroy `input`.
   */
  connect({ host, port }: Endpoint): Promise<ProcessStreams> {
    // The script opens the connection as file descriptor 3, and gets the address as $0. Two `cat` processes then copy
    // the data in both directions. When one of them ends (`wait -n`), the other one is killed.
    const relayScript = 'exec 3<>"/dev/tcp/$0" || exit; cat <&3 & cat <&0 >&3 & wait -n; kill $(jobs -p)';
    return startSidecarProcess(this.#container, ['bash', '-c', relayScript, `${host}/${port}`]);
  }

  async remove(): Promise<void> {
    await this.#container.stop({ timeout: 0, remove: true, removeVolumes: true });
  }

  /** Copies the source files of the proxy into the sidecar, and runs them with Node.js. */
  async #startProxy(): Promise<RemoteProxy> {
    // The standard input first carries the archive, and then the commands for the program.
    const archive = await getProxyProgramArchive();
    const script = `head -c ${archive.length} | tar -xzm --no-same-owner -C /tmp && exec node "$@"`;
    const command = ['bash', '-c', script, 'proxy', ...PROXY_NODE_FLAGS, `/tmp/${PROXY_MAIN_FILE}`];
    const { input, output } = await startSidecarProcess(this.#container, command);
    input.write(archive);
    return new RemoteProxy(input, output);
  }

  async #runCommand(command: readonly string[], signal?: AbortSignal): Promise<string> {
    const { exitCode, output } = await this.#shells.run(command, signal);
    if (exitCode !== 0)
      throw new FaultError(
        `${this.#nodeName}: ${command[0]} failed with exit code ${exitCode}: ${output.trim()}`,
      );
    return output.trim();
  }
}

async function openSidecarShell(container: StartedTestContainer): Promise<Shell> {
  const { input, output } = await startSidecarProcess(container, ['bash']);
  return new Shell(input, output);
}

async function startSidecarProcess(
  container: StartedTestContainer,
  command: string[],
): Promise<ProcessStreams> {
  const { getContainerRuntimeClient } = await import('testcontainers');
  const engine = await getContainerRuntimeClient();
  return startAttachedProcess(engine.container.getById(container.getId()), command);
}

/**
 * Creates a builder for a sidecar with restricted privileges. The subclass is defined inside the function because
 * testcontainers is loaded on demand.
 */
async function createContainerBuilder(): Promise<GenericContainer> {
  const { GenericContainer, PullPolicy } = await import('testcontainers');

  class SidecarBuilder extends GenericContainer {
    protected override async beforeContainerCreated(): Promise<void> {
      this.hostConfig.Init = true;
      this.hostConfig.SecurityOpt = ['no-new-privileges:true'];
      this.hostConfig.ReadonlyRootfs = true;
      // /tmp must be writable for captured packets, for the proxy's source files and for the here-strings of bash.
      this.hostConfig.Tmpfs = { '/tmp': 'rw,noexec,size=16m' };
      this.hostConfig.PidsLimit = MAX_PROCESSES;
      this.hostConfig.CpuShares = CPU_SHARES;
    }
  }

  return new SidecarBuilder(FAULTS_IMAGE).withPullPolicy(PullPolicy.neverPull());
}
