/**
 * Renders a network fault as an nftables table for the network namespace of one node, and parses the table's counters
 * back. ./network-rules.ts loads a table in one atomic step to inject the fault, and deletes the table to lift it.
 *
 * - Packets are dropped when they arrive, before any redirect. If they were dropped on the way out, the sender would
 *   get an error at once, and recovery would look faster than it is.
 * - Every fault has a lease: an nftables set whose elements expire unless the lab renews them. The rules match only
 *   while the set has its elements, so the fault ends by itself if the lab dies.
 * - A partition counts the dropped packets for each pair of peer address and port.
 * - A table for a proxy drops nothing. It redirects the connections of other containers to a proxy that runs in the
 *   same namespace (../proxy/proxy-program.ts).
 */
import { isIP } from 'node:net';
import { isTcp, getPortNumber } from '../../core/util/port.ts';
import type { Port } from '../../core/util/port.ts';
import type { ProxyRoute } from '../proxy/remote-proxy.ts';

/** The names of the lab's tables begin with this prefix. The lab never changes other tables, such as Docker's own. */
export const TABLE_PREFIX = 'aethel_lab';

/**
 * Matches the packets that come from an address and have the port as their source or destination port. Both ports are
 * compared because either node may have opened the connection.
 */
export interface AddressPortPair {
  /** The IP address of the sender. */
  readonly peer: string;
  readonly port: Port;
}

/** A wildcard for the port of a pair in a partition. It matches all remaining TCP and UDP packets from the address. */
export const OTHER_PORTS = -1;

/** The rules that one fault needs on one node. */
export type RuleBlock = PartitionBlock | LossBlock | ProxyBlock | DnsBlock;

/** Blocks all packets that match one of the pairs. */
interface PartitionBlock {
  readonly kind: 'pairs';
  /** `drop` discards packets silently. `reset` rejects TCP packets with a reset, and drops UDP packets. */
  readonly action: 'drop' | 'reset';
  readonly pairs: readonly AddressPortPair[];
}

/** Drops a random share of the packets that match one of the pairs. */
interface LossBlock {
  readonly kind: 'loss';
  readonly pairs: readonly AddressPortPair[];
  readonly percent: number;
}

/** Redirects incoming TCP connections to the proxy in the node's namespace. */
interface ProxyBlock {
  readonly kind: 'proxy';
  readonly routes: readonly ProxyRoute[];
  /** The IPv4 gateways of the node's networks. Only clients in the same /16 network as a gateway are redirected. */
  readonly gateways: readonly string[];
  /**
   * Whether the kernel supports the `socket` expression. If so, connections are redirected only while the node is
   * listening. Otherwise the proxy may accept a connection for a node that is exiting, and the client is never told
   * that the node has gone.
   */
  readonly canMatchSockets?: boolean;
}

/** Drops all responses of DNS servers. */
interface DnsBlock {
  readonly kind: 'dns';
}

interface TrafficCounter {
  readonly packets: number;
  readonly bytes: number;
}

/** The current state of a table, as the kernel reports it. */
export interface NftTableListing {
  /** The time until the lease expires and the rules let everything pass. 0 means that the lease has expired. */
  readonly leaseSeconds: number;
  readonly pairs: readonly (AddressPortPair & TrafficCounter)[];
  /** The counters of the rules in each chain, by chain name. A rule without a counter has the entry null. */
  readonly chains: ReadonlyMap<string, readonly (TrafficCounter | null)[]>;
}

/** The protocol of the ports in a set. Null means that the set holds only addresses, and so matches all ports. */
type SetProtocol = 'tcp' | 'udp' | null;

/** A named nftables set with the pairs of one protocol and one IP version. */
interface PairSet {
  readonly name: string;
  /** The nftables data type of the elements. */
  readonly type: string;
  /** The nftables keyword for the IP version: `ip` or `ip6`. */
  readonly ipKeyword: string;
  readonly protocol: SetProtocol;
  readonly elements: readonly string[];
}

/** The address of a container's resolver depends on the engine, so DNS responses are recognised by their port. */
const DNS_PORT = 53;

/**
 * The expression `meta random` yields a number below this limit. The rules use `meta random` instead of `numgen`,
 * because `numgen` needs a module that a small kernel may lack.
 */
const RANDOM_RANGE = 2 ** 32;

/** An nftables set holds addresses of only one IP version, so each kind of set exists once per version. */
const IP_FAMILIES = [
  { version: 4, ipKeyword: 'ip', setNameSuffix: '' },
  { version: 6, ipKeyword: 'ip6', setNameSuffix: '6' },
] as const;

/** The kinds of sets: addresses with TCP ports, addresses with UDP ports, and addresses without a port. */
const SET_KINDS = [
  { name: 'pairs', protocol: 'tcp' },
  { name: 'pairs_udp', protocol: 'udp' },
  { name: 'apart', protocol: null },
] as const;

/**
 * Each set needs two rules. A set with ports has one rule for the source port and one for the destination port. A set
 * without ports has one rule for TCP and one for UDP.
 */
const RULES_PER_SET = 2;

/**
 * The proxy connects to its node from loopback addresses (see `computeLoopbackPrefixes`). They are in 127.128.0.0/16
 * for the node's first network, in 127.129.0.0/16 for the second, and so on.
 */
const FIRST_LOOPBACK_SECOND_BYTE = 128;

const TABLE_NAME_PATTERN = /^aethel_lab_[a-z0-9_]{1,32}$/;
const MAX_LEASE_SECONDS = 3_600;
const MAX_LOSS_PERCENT = 99;
const MAX_PORT = 65_535;

/**
 * Renders an nftables script that creates the table, and replaces any existing table of that name. `nft -f` applies the
 * whole script atomically.
 *
 * @param leaseSeconds How long the rules stay active without a renewal, from 1 to 3600.
 * @throws RangeError if the table name, an address, a port or a number is invalid
 */
export function renderTable(table: string, block: RuleBlock, leaseSeconds: number): string {
  return `${renderRemoval(table)}table inet ${table} {
  set lease {
    type inet_proto
    flags timeout
    elements = { ${renderLeaseElements(leaseSeconds)} }
  }
${renderBlock(block)}}
`;
}

/**
 * Renders a script that renews the lease of a table. The script deliberately fails if the lease has already expired,
 * because the lab must know that the fault was inactive for a while.
 */
export function renderRenewal(table: string, leaseSeconds: number): string {
  return `delete element inet ${validateTableName(table)} lease { tcp, udp }
add element inet ${table} lease { ${renderLeaseElements(leaseSeconds)} }
`;
}

/** Renders a script that deletes a table. The script adds the table first, so that it succeeds if there is no table. */
export function renderRemoval(table: string): string {
  return `add table inet ${validateTableName(table)}\ndelete table inet ${table}\n`;
}

/** Returns the number of rules that the chain `input` of the rendered table has. */
export function countInputRules(block: RuleBlock): number {
  if (block.kind === 'dns' || block.kind === 'proxy') return 1;
  return RULES_PER_SET * groupPairsIntoSets(block.pairs).length;
}

/**
 * Assigns a loopback prefix to each network of the node, for example `{ '172.18': '127.128' }`.
 *
 * A server must see the address of its real client, for its access rules or to find its peers. For the client
 * 172.18.0.5, the proxy therefore connects to the server from 127.128.0.5, and a NAT rule changes the first two bytes
 * back to 172.18.
 */
export function computeLoopbackPrefixes(block: ProxyBlock): Readonly<Record<string, string>> {
  const entries = block.gateways.map((gateway, index) => {
    const networkPrefix = validateAddress(gateway).split('.', 2).join('.');
    const loopbackPrefix = `127.${FIRST_LOOPBACK_SECOND_BYTE + index}`;
    return [networkPrefix, loopbackPrefix] as const;
  });
  return Object.fromEntries(entries);
}

/**
 * Renders the sets and chains of a block. These nftables expressions recur in the rules:
 *
 * - `meta l4proto @lease` matches TCP and UDP packets, but only until the lease expires.
 * - `iif != "lo"` excludes loopback traffic.
 * - `saddr` is the source address. `sport` and `dport` are the source port and the destination port.
 * - `a . b @name` matches if the set `name` contains the pair of `a` and `b`.
 */
function renderBlock(block: RuleBlock): string {
  switch (block.kind) {
    case 'pairs':
      return renderPartition(block);
    case 'loss':
      return renderLoss(block);
    case 'proxy':
      return renderProxy(block);
    case 'dns':
      return `  chain input {
    type filter hook input priority -10; policy accept;
    meta l4proto @lease th sport ${DNS_PORT} counter drop
  }
`;
  }
}

function renderPartition(block: PartitionBlock): string {
  const isSilentDrop = block.action === 'drop';
  // A partition with resets lets incoming resets pass. Otherwise only one end of a connection would notice the fault.
  const tcpCondition = isSilentDrop ? '' : 'tcp flags & rst == 0 ';
  const tcpVerdict = isSilentDrop ? 'drop' : 'reject with tcp reset';
  const renderBlockingRule = (protocol: string, match: string): string =>
    protocol === 'tcp' ? `${tcpCondition}${match} ${tcpVerdict}` : `${match} drop`;

  const sets = groupPairsIntoSets(block.pairs);
  const rules = sets.flatMap(({ name, ipKeyword, protocol }) => {
    if (protocol === null) {
      const addressMatch = `${ipKeyword} saddr @${name}`;
      return ['tcp', 'udp'].map(
        (transport) => `meta l4proto ${transport} ${renderBlockingRule(transport, addressMatch)}`,
      );
    }

    return ['dport', 'sport'].map((portField) =>
      renderBlockingRule(protocol, `${ipKeyword} saddr . ${protocol} ${portField} @${name}`),
    );
  });

  return renderSets(sets, '    counter\n') + renderInputChain(rules);
}

/** Sends the matching packets to the chain `lossy`, which counts all of them and then drops a random share. */
function renderLoss(block: LossBlock): string {
  const sets = groupPairsIntoSets(block.pairs);
  const jumpRules = sets.flatMap((set) => renderJumpRules(set, 'lossy'));
  const lossShare = validatePositiveInteger(block.percent, MAX_LOSS_PERCENT) / 100;
  const dropThreshold = Math.round(lossShare * RANDOM_RANGE);

  return `${renderSets(sets)}${renderInputChain(jumpRules)}  chain lossy {
    counter
    meta random < ${dropThreshold} counter drop
  }
`;
}

/** Renders the rules that send the packets that match a set to another chain. */
function renderJumpRules({ name, ipKeyword, protocol }: PairSet, chainName: string): string[] {
  return ['dport', 'sport'].map(
    (portField) => `${ipKeyword} saddr . ${protocol} ${portField} @${name} goto ${chainName}`,
  );
}

/**
 * Renders the three chains that put the proxy in front of a node:
 *
 * - `detour` redirects new connections from other containers to the proxy.
 * - `unmask` gives the proxy's connections to the node the address of the real client. See `computeLoopbackPrefixes`.
 * - `input` resets connections that are older than the table. They still go straight to the node's port, and the reset
 *   makes their clients reconnect through the proxy.
 */
function renderProxy(block: ProxyBlock): string {
  const prefixPairs = Object.entries(computeLoopbackPrefixes(block));
  const proxyPortByNodePort = new Map(
    block.routes.map((route) => [formatPort(route.port), formatPort(route.listen)]),
  );
  const nodePorts = [...proxyPortByNodePort.keys()];

  // Connections from the Docker host come from a gateway's address. They are not redirected.
  const peerNetworks = prefixPairs.map(([networkPrefix]) => `${networkPrefix}.0.0/16`);
  const peerCondition =
    `meta l4proto @lease iif != "lo" ip saddr { ${peerNetworks.join(', ')} } ` +
    `ip saddr != { ${block.gateways.join(', ')} }`;
  // `socket transparent 0` matches only if an ordinary socket exists for the packet, that is, if the node is listening.
  const listeningCondition = block.canMatchSockets === true ? ' socket transparent 0' : '';

  const redirectRules = [...proxyPortByNodePort].map(
    ([nodePort, proxyPort]) =>
      `    ${peerCondition} tcp dport ${nodePort}${listeningCondition} redirect to :${proxyPort}\n`,
  );
  // Each rule keeps the last two bytes of the source address, and replaces the first two with the network's prefix.
  const sourceNatRules = prefixPairs.map(
    ([networkPrefix, loopbackPrefix]) =>
      `    ip saddr ${loopbackPrefix}.0.0/16 snat ip to ip saddr & 0.0.255.255 | ${networkPrefix}.0.0\n`,
  );

  return `  chain detour {
    type nat hook prerouting priority -100; policy accept;
${redirectRules.join('')}  }
  chain unmask {
    type nat hook postrouting priority 100; policy accept;
${sourceNatRules.join('')}  }
  chain input {
    type filter hook input priority -10; policy accept;
    ${peerCondition} tcp dport { ${nodePorts.join(', ')} } reject with tcp reset
  }
`;
}

/** Groups the pairs by protocol and IP version. Sets that would be empty are left out. */
function groupPairsIntoSets(pairs: readonly AddressPortPair[]): readonly PairSet[] {
  if (pairs.length === 0) throw new RangeError('the rule has no traffic to block');
  for (const pair of pairs) validateAddress(pair.peer);

  const sets: PairSet[] = [];
  for (const { name, protocol } of SET_KINDS) {
    for (const { version, ipKeyword, setNameSuffix } of IP_FAMILIES) {
      const matchingPairs = pairs.filter(
        (pair) => isIP(pair.peer) === version && getSetProtocol(pair) === protocol,
      );
      if (matchingPairs.length === 0) continue;

      const portType = protocol === null ? '' : ' . inet_service';
      sets.push({
        name: `${name}${setNameSuffix}`,
        type: `ipv${version}_addr${portType}`,
        ipKeyword,
        protocol,
        elements: matchingPairs.map(renderSetElement),
      });
    }
  }
  return sets;
}

function getSetProtocol(pair: AddressPortPair): SetProtocol {
  if (pair.port === OTHER_PORTS) return null;
  return isTcp(pair.port) ? 'tcp' : 'udp';
}

function renderSetElement(pair: AddressPortPair): string {
  if (pair.port === OTHER_PORTS) return pair.peer;
  return `${pair.peer} . ${formatPort(getPortNumber(pair.port))}`;
}

/**
 * Renders the definitions of the sets. `counterLine` is the line that gives each element a counter, if that is wanted.
 */
function renderSets(sets: readonly PairSet[], counterLine = ''): string {
  const definitions = sets.map(
    ({ name, type, elements }) => `  set ${name} {
    type ${type}
${counterLine}    elements = { ${elements.join(', ')} }
  }
`,
  );
  return definitions.join('');
}

/**
 * Renders the chain `input`, which filters arriving packets. It uses the hook `prerouting`, so that it runs before any
 * redirect. Each rule applies only during the lease, and not to loopback traffic.
 */
function renderInputChain(rules: readonly string[]): string {
  const ruleLines = rules.map((rule) => `    meta l4proto @lease iif != "lo" ${rule}\n`);
  return `  chain input {
    type filter hook prerouting priority -150; policy accept;
${ruleLines.join('')}  }
`;
}

/** Renders the elements of the set `lease`: the two protocols that the rules match, each with a timeout. */
function renderLeaseElements(seconds: number): string {
  if (!Number.isInteger(seconds) || seconds < 1 || seconds > MAX_LEASE_SECONDS)
    throw new RangeError(`invalid lifetime for firewall rules: ${seconds} s`);
  return `tcp timeout ${seconds}s, udp timeout ${seconds}s`;
}

function validatePositiveInteger(value: number, max: number): number {
  if (!Number.isInteger(value) || value < 1 || value > max)
    throw new RangeError(`${value} is not within 1 to ${max}`);
  return value;
}

function validateTableName(table: string): string {
  if (!TABLE_NAME_PATTERN.test(table))
    throw new RangeError(`not the name of one of the lab's nftables tables: ${table}`);
  return table;
}

function validateAddress(text: string): string {
  // `isIP` accepts an IPv6 address with a zone after a percent sign, which must not get into a script.
  if (isIP(text) === 0 || text.includes('%')) throw new RangeError(`not an IP address: ${text}`);
  return text;
}

function formatPort(port: number): string {
  if (!Number.isInteger(port) || port < 1 || port > MAX_PORT) throw new RangeError(`not a port: ${port}`);
  return String(port);
}

/** An entry in the JSON output of `nft`. The lab reads only the entries that describe a set or a rule. */
interface ListedObject {
  readonly set?: { readonly name?: string; readonly elem?: readonly ListedElement[] };
  readonly rule?: {
    readonly chain?: string;
    readonly expr?: readonly { readonly counter?: ListedCounter }[];
  };
}

/**
 * An element of a set in the JSON output of `nft`. An element with a counter or a timeout is wrapped in `elem`, and any
 * other element is listed directly. A pair of address and port is an array named `concat`.
 */
interface ListedElement {
  readonly concat?: readonly unknown[];
  readonly elem?: {
    readonly val?: { readonly concat?: readonly unknown[] } | number | string;
    /** The seconds until the element expires. */
    readonly expires?: number;
    readonly counter?: ListedCounter;
  };
}

interface ListedCounter {
  readonly packets?: number;
  readonly bytes?: number;
}

/**
 * Parses the output of `nft -j list table`.
 *
 * @throws SyntaxError if the text is not such a listing
 */
export function parseTable(json: string): NftTableListing {
  const listing = JSON.parse(json) as { readonly nftables?: readonly ListedObject[] };
  if (!Array.isArray(listing.nftables)) throw new SyntaxError('the output of nft is not an nftables listing');
  const objects: readonly ListedObject[] = listing.nftables;

  const leaseElements = listSetElements(objects, 'lease');
  const remainingSeconds = leaseElements.map((element) => element.elem?.expires ?? 0);

  return {
    leaseSeconds: remainingSeconds.length === 0 ? 0 : Math.min(...remainingSeconds),
    pairs: parsePairs(objects),
    chains: parseRuleCounters(objects),
  };
}

function listSetElements(objects: readonly ListedObject[], setName: string): readonly ListedElement[] {
  const matchingObjects = objects.filter((object) => object.set?.name === setName);
  return matchingObjects.flatMap((object) => object.set?.elem ?? []);
}

function parsePairs(objects: readonly ListedObject[]): NftTableListing['pairs'] {
  const pairs: (AddressPortPair & TrafficCounter)[] = [];

  for (const { name, protocol } of SET_KINDS) {
    const elements = IP_FAMILIES.flatMap((family) => listSetElements(objects, name + family.setNameSuffix));
    for (const element of elements) {
      const [peer, portNumber] = getAddressAndPort(element);
      if (typeof peer !== 'string' || typeof portNumber !== 'number') continue;

      const port: Port = protocol === 'udp' ? `${portNumber}/udp` : portNumber;
      pairs.push({ peer, port, ...toTrafficCounter(element.elem?.counter ?? {}) });
    }
  }

  return pairs;
}

/** Returns the address and the port of a set's element. The caller must check their types. */
function getAddressAndPort(element: ListedElement): readonly unknown[] {
  const wrappedValue = element.elem?.val;
  if (typeof wrappedValue === 'object') return wrappedValue.concat ?? [];
  if (element.concat !== undefined) return element.concat;

  // The element is only an address, so it matches all ports.
  return [wrappedValue, OTHER_PORTS];
}

function parseRuleCounters(objects: readonly ListedObject[]): NftTableListing['chains'] {
  const countersByChain = new Map<string, (TrafficCounter | null)[]>();

  for (const { rule } of objects) {
    if (rule?.chain === undefined) continue;

    const counterExpression = rule.expr?.find((expression) => expression.counter !== undefined);
    const counter = counterExpression?.counter;
    const chainCounters = countersByChain.get(rule.chain) ?? [];
    chainCounters.push(counter === undefined ? null : toTrafficCounter(counter));
    countersByChain.set(rule.chain, chainCounters);
  }

  return countersByChain;
}

function toTrafficCounter({ packets = 0, bytes = 0 }: ListedCounter): TrafficCounter {
  return { packets, bytes };
}
