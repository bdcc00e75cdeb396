/**
 * Implements half-open connections for containers. The fault lists the established connections in a node's network
 * namespace, and loads nftables rules that drop their packets from then on.
 *
 * A proxy could not imitate this fault, because its kernel would still acknowledge the keep-alive probes with which a
 * sound client detects it. Unlike the rules of other faults, these rules are never removed. They end with the node's
 * namespace.
 */
import { randomUUID } from 'node:crypto';
import { isIPv4 } from 'node:net';
import type { HalfOpenSpec } from '../../../core/cluster.ts';
import { coversPort } from '../../../core/fault-spec.ts';
import { createEvidence } from '../../../core/fault.ts';
import type { Evidence, Fault, InjectionTimes } from '../../../core/fault.ts';
import { FOREVER_MS } from '../../../core/link.ts';
import type { LinkConditionSelector } from '../../../core/link.ts';
import { isTcp } from '../../../core/util/port.ts';
import { listReachableAddresses } from '../network-rules.ts';
import type { NetworkNode, NetworkRules } from '../network-rules.ts';
import { TABLE_PREFIX } from '../nft.ts';
import { createLinkPlan, getProxyPort } from './proxy-plans.ts';
import { listAffectedPorts, RuleFault } from './rule-fault.ts';

/** An established TCP connection, as seen by the node that has accepted it. */
interface AcceptedConnection {
  readonly localPort: number;
  readonly peerAddress: string;
  readonly peerPort: number;
}

/**
 * Matches the end of a line of `ss`, which has the local and the remote address. A socket that also accepts IPv6 shows
 * an IPv4 address as `[::ffff:172.18.0.2]`.
 */
const SOCKET_LINE_PATTERN = /:(\d+)\s+(?:\[::ffff:)?([\d.]+)\]?:(\d+)\s*$/gm;

/** Evidence includes the number of dropped packets, but an idle connection may never send one. */
const UNCOUNTED_PACKETS = { count: 0, bytes: 0 };

export class HalfOpenFault implements Fault {
  readonly name = 'half-open';
  readonly mechanism: string;
  readonly #spec: HalfOpenSpec;
  readonly #rules: NetworkRules;
  #silencedCount = 0;
  #completedAt: number | null = null;

  constructor(spec: HalfOpenSpec, rules: NetworkRules) {
    const sources = spec.from?.join(', ') ?? 'all nodes';
    this.mechanism = `nftables drops the open connections from ${sources} to ${spec.nodes.join(', ')}`;
    this.#spec = spec;
    this.#rules = rules;
  }

  async inject(): Promise<InjectionTimes> {
    await this.#rules.waitForRestarts();
    const beganAt = Date.now();

    this.#silencedCount = await this.#silenceOpenConnections();
    if (this.#silencedCount === 0) this.#silencedCount = await this.#silenceNextConnection();

    this.#completedAt = Date.now();
    return { beganAt, completeAt: this.#completedAt };
  }

  async collectEvidence(): Promise<Evidence> {
    const count = this.#silencedCount;
    return createEvidence(
      [{ claim: `${count} open connections were silenced`, holds: count > 0 }],
      UNCOUNTED_PACKETS,
    );
  }

  /** Removes nothing. The system can recover as soon as the fault is complete, because new connections work. */
  async lift(): Promise<number> {
    return this.#completedAt ?? Date.now();
  }

  async heal(): Promise<Evidence> {
    const check = await this.#rules.checkProbeMatrix();
    return createEvidence([check ?? { claim: 'no other node is running', holds: true }], UNCOUNTED_PACKETS);
  }

  /** Catches a client whose connections are too short to be found open, by holding back its next request. */
  async #silenceNextConnection(): Promise<number> {
    const spec = this.#spec;
    const selectCondition: LinkConditionSelector = ({ from, to, role }) => {
      const isAffected = spec.nodes.includes(to) && coversPort(spec, role) && this.#isSource(from);
      return isAffected ? { latencyMs: FOREVER_MS, only: 'toTarget' } : null;
    };
    const plan = createLinkPlan({ kind: this.name, mechanism: this.mechanism }, selectCondition, []);
    const delay = new RuleFault(plan, this.#rules);

    try {
      await delay.inject();
      // Collecting the evidence waits until the proxy has held back a request.
      await delay.collectEvidence();
      return await this.#silenceOpenConnections();
    } finally {
      await delay.lift();
    }
  }

  /** Returns the number of connections that were open both before and after their rules were loaded. */
  async #silenceOpenConnections(): Promise<number> {
    const servers = this.#rules.runningNodes.filter((node) => this.#spec.nodes.includes(node.name));

    let silencedCount = 0;
    for (const server of servers) {
      const connections = await this.#listConnections(server);
      if (connections.length === 0) continue;

      const tableName = `${TABLE_PREFIX}_half_open_${randomUUID().slice(0, 8)}`;
      await server.sidecar.applyRuleset(renderSilenceTable(tableName, connections));

      const silencedPeers = new Set(connections.map(formatPeer));
      const remainingConnections = await this.#listConnections(server);
      silencedCount += remainingConnections.filter((connection) =>
        silencedPeers.has(formatPeer(connection)),
      ).length;
    }
    return silencedCount;
  }

  /** Lists the connections from the fault's sources to the server's ports, or to the proxies of those ports. */
  async #listConnections(server: NetworkNode): Promise<readonly AcceptedConnection[]> {
    const serverPorts = listAffectedPorts(this.#spec, server).filter(isTcp);
    const ports = serverPorts.flatMap((port) => [port, getProxyPort(server, port)]);
    const clients = this.#rules.runningNodes.filter((node) => node !== server && this.#isSource(node.name));
    const clientAddresses = clients.flatMap((client) => listReachableAddresses(client, server));

    const sockets = await server.sidecar.runScript('ss -Htn state established', '');
    return parseConnections(sockets).filter(
      ({ localPort, peerAddress }) => ports.includes(localPort) && clientAddresses.includes(peerAddress),
    );
  }

  #isSource(nodeName: string): boolean {
    return this.#spec.from?.includes(nodeName) ?? true;
  }
}

/** Extracts the IPv4 connections from the output of `ss -Htn state established`. */
function parseConnections(sockets: string): readonly AcceptedConnection[] {
  const connections = Array.from(
    sockets.matchAll(SOCKET_LINE_PATTERN),
    ([, localPort, peerAddress = '', peerPort]) => ({
      localPort: Number(localPort),
      peerAddress,
      peerPort: Number(peerPort),
    }),
  );
  return connections.filter(({ peerAddress }) => isIPv4(peerAddress));
}

/**
 * Renders the table that drops the packets of these connections. A client may later use the same port for a new
 * connection, so a SYN removes that port from the set.
 */
function renderSilenceTable(tableName: string, connections: readonly AcceptedConnection[]): string {
  const peers = new Set(connections.map(formatPeer));
  return `table inet ${tableName} {
  set peers { type ipv4_addr . inet_service; flags dynamic; elements = { ${[...peers].join(', ')} } }
  chain incoming {
    type filter hook prerouting priority raw; policy accept;
    tcp flags & (syn | ack) == syn delete @peers { ip saddr . tcp sport }
    ip saddr . tcp sport @peers drop
  }
  chain outgoing {
    type filter hook output priority raw; policy accept;
    ip daddr . tcp dport @peers drop
  }
}
`;
}

function formatPeer({ peerAddress, peerPort }: AcceptedConnection): string {
  return `${peerAddress} . ${peerPort}`;
}
