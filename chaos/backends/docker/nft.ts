/**
 * Renders a fault as one nftables table for a node's network namespace. The table is loaded atomically and lifted by
 * deleting it. Packets are dropped as they arrive, before any redirect: a drop on the way out would tell the sender,
 * which makes recovery look faster than it is. Every rule first checks a lease, a set whose elements expire, so that
 * the fault ends by itself when the lab is dead. Dropped packets are counted per pair. A `proxy` block drops nothing:
 * it redirects what other containers dial to the proxy in the same namespace.
 */
import { isIP } from 'node:net';
import { isTcp, numberOf } from '../../core/util/port.ts';
import type { Port } from '../../core/util/port.ts';
import type { Route } from '../proxy/remote-proxy.ts';

/** Prefix of the lab's tables. The lab touches no other table, such as those with Docker's DNS rules. */
export const TABLE_PREFIX = 'aethel_lab';

/** Matches packets from this peer with this source or destination port, because either end may have dialled. */
export interface Pair {
  readonly peer: string;
  readonly port: Port;
}

/** As the port of a pair in a cut: all other TCP and UDP packets of this peer. */
export const OTHER_PORTS = -1;

export type Block =
  | { readonly kind: 'pairs'; readonly how: 'drop' | 'reset'; readonly pairs: readonly Pair[] }
  | { readonly kind: 'loss'; readonly pairs: readonly Pair[]; readonly percent: number }
  | ProxyBlock
  | { readonly kind: 'dns' };

interface ProxyBlock {
  readonly kind: 'proxy';
  readonly routes: readonly Route[];
  /** Of the node's networks. A client must share the first two bytes of its address with one. */
  readonly gateways: readonly string[];
  /**
   * The kernel can match sockets, so nothing is redirected while the node does not listen. A proxy that accepts for a
   * dying node may lose its network before it has told the client.
   */
  readonly matchesSockets?: boolean;
}

/**
 * A server must see its client's address, for its access rules or to find its peers. So the proxy dials from a loopback
 * address that ends as the client's does, and a rule puts the first two bytes back.
 * @returns by these two bytes: those of the loopback address
 */
export function masksOf({ gateways }: ProxyBlock): Readonly<Record<string, string>> {
  return Object.fromEntries(
    gateways.map((one, i) => [address(one).split('.', 2).join('.'), `127.${128 + i}`]),
  );
}

interface TrafficCounter {
  readonly packets: number;
  readonly bytes: number;
}

/** A table as the kernel has it. */
export interface NftTableListing {
  /** until the rules let everything pass; 0: the lease has expired */
  readonly leaseSeconds: number;
  readonly pairs: readonly (Pair & TrafficCounter)[];
  /** per chain the counters of its rules, in order; null for a rule that counts nothing itself */
  readonly chains: ReadonlyMap<string, readonly (TrafficCounter | null)[]>;
}

/** The address of a container's resolver depends on the engine, so its responses are recognised by this port. */
const DNS_PORT = 53;
/** `meta random` is a number below this one. Unlike `numgen`, it needs no module that a small kernel may lack. */
const RANDOM_RANGE = 2 ** 32;
/** A set holds addresses of one family. */
const FAMILIES = [
  { version: 4, ip: 'ip', suffix: '' },
  { version: 6, ip: 'ip6', suffix: '6' },
] as const;
/** The sets of pairs: addresses with TCP ports, with UDP ports, and alone. */
const SETS = [
  { name: 'pairs', protocol: 'tcp' },
  { name: 'pairs_udp', protocol: 'udp' },
  { name: 'apart', protocol: null },
] as const;
const NAME = /^aethel_lab_[a-z0-9_]{1,32}$/;
const LEASE_SECONDS_MAX = 3_600;

/** @param leaseSeconds 1–3600. Throws RangeError on anything that is not exactly an address, a port or a number. */
export function renderTable(table: string, block: Block, leaseSeconds: number): string {
  // Adding before deleting makes the deletion safe where there is no table yet; the file takes effect as a whole.
  return `${renderRemoval(table)}table inet ${table} {
  set lease {
    type inet_proto
    flags timeout
    elements = { ${leases(leaseSeconds)} }
  }
${renderBlock(block)}}
`;
}

/** Fails on purpose if the lease has expired, because then the fault was not in force for a while. */
export function renderRenewal(table: string, leaseSeconds: number): string {
  return `delete element inet ${named(table)} lease { tcp, udp }
add element inet ${table} lease { ${leases(leaseSeconds)} }
`;
}

/** Deletes the table; works whether or not it is there. */
export function renderRemoval(table: string): string {
  return `add table inet ${named(table)}\ndelete table inet ${table}\n`;
}

/** The number of rules in the chain `input`. */
export function ruleCountOf(block: Block): number {
  if (block.kind === 'dns' || block.kind === 'proxy') return 1;
  // Each set has two rules: for both ports of a packet, or for TCP and UDP.
  return 2 * setsOf(block.pairs).length;
}

function renderBlock(block: Block): string {
  switch (block.kind) {
    case 'pairs': {
      // Let incoming resets pass, or only one of the two ends would learn of the cut.
      const [only, verdict] =
        block.how === 'drop' ? ['', 'drop'] : ['tcp flags & rst == 0 ', 'reject with tcp reset'];
      const stop = (protocol: string, match: string): string =>
        protocol === 'tcp' ? `${only}${match} ${verdict}` : `${match} drop`;
      const rules = setsOf(block.pairs).flatMap(({ name, ip, protocol }) =>
        protocol === null
          ? ['tcp', 'udp'].map((one) => `meta l4proto ${one} ${stop(one, `${ip} saddr @${name}`)}`)
          : ['dport', 'sport'].map((end) => stop(protocol, `${ip} saddr . ${protocol} ${end} @${name}`)),
      );
      return renderPairs(block.pairs, '    counter\n') + renderHook(rules);
    }
    case 'loss':
      return `${renderPairs(block.pairs)}${renderChain(block.pairs, 'lossy')}  chain lossy {
    counter
    meta random < ${Math.round((whole(block.percent, 99) / 100) * RANDOM_RANGE)} counter drop
  }
`;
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

/** Connections from this machine come from the gateway, and go straight to the node. */
function renderProxy(block: ProxyBlock): string {
  const masks = Object.entries(masksOf(block));
  const listens = [...new Map(block.routes.map((route) => [port(route.port), port(route.listen)]))];
  const ofPeers =
    `meta l4proto @lease iif != "lo" ip saddr { ${masks.map(([prefix]) => `${prefix}.0.0/16`).join(', ')} } ` +
    `ip saddr != { ${block.gateways.join(', ')} }`;
  const ifOpen = block.matchesSockets === true ? ' socket transparent 0' : '';
  const detours = listens.map(
    ([to, listen]) => `    ${ofPeers} tcp dport ${to}${ifOpen} redirect to :${listen}\n`,
  );
  const unmasks = masks.map(
    ([prefix, mask]) => `    ip saddr ${mask}.0.0/16 snat ip to ip saddr & 0.0.255.255 | ${prefix}.0.0\n`,
  );
  // A connection that is older than the table still has the node's port. It is reset, so that its client dials again.
  return `  chain detour {
    type nat hook prerouting priority -100; policy accept;
${detours.join('')}  }
  chain unmask {
    type nat hook postrouting priority 100; policy accept;
${unmasks.join('')}  }
  chain input {
    type filter hook input priority -10; policy accept;
    ${ofPeers} tcp dport { ${listens.map(([to]) => to).join(', ')} } reject with tcp reset
  }
`;
}

/** Empty sets are left out. */
function setsOf(pairs: readonly Pair[]) {
  if (pairs.length === 0) throw new RangeError('nothing to stop');
  for (const { peer } of pairs) address(peer);
  const sets = SETS.flatMap(({ name, protocol }) =>
    FAMILIES.map(({ version, ip, suffix }) => ({
      name: `${name}${suffix}`,
      type: `ipv${version}_addr${protocol === null ? '' : ' . inet_service'}`,
      ip,
      protocol,
      elements: pairs
        .filter((pair) => isIP(pair.peer) === version && protocolOf(pair) === protocol)
        .map((pair) => (protocol === null ? pair.peer : `${pair.peer} . ${port(numberOf(pair.port))}`)),
    })),
  );
  return sets.filter(({ elements }) => elements.length > 0);
}

function protocolOf(pair: Pair): 'tcp' | 'udp' | null {
  if (pair.port === OTHER_PORTS) return null;
  return isTcp(pair.port) ? 'tcp' : 'udp';
}

function renderPairs(pairs: readonly Pair[], counter = ''): string {
  return setsOf(pairs)
    .map(
      ({ name, type, elements }) => `  set ${name} {
    type ${type}
${counter}    elements = { ${elements.join(', ')} }
  }
`,
    )
    .join('');
}

/** Everything from the others passes through the chain `to`. */
function renderChain(pairs: readonly Pair[], to: string): string {
  const rules = setsOf(pairs).flatMap(({ name, ip, protocol }) =>
    ['dport', 'sport'].map((end) => `${ip} saddr . ${protocol} ${end} @${name} goto ${to}`),
  );
  return renderHook(rules);
}

function renderHook(rules: readonly string[]): string {
  return `  chain input {
    type filter hook prerouting priority -150; policy accept;
${rules.map((rule) => `    meta l4proto @lease iif != "lo" ${rule}\n`).join('')}  }
`;
}

function whole(number: number, max: number): number {
  if (!Number.isInteger(number) || number < 1 || number > max)
    throw new RangeError(`${number} is not within 1 to ${max}`);
  return number;
}

function leases(seconds: number): string {
  if (!Number.isInteger(seconds) || seconds < 1 || seconds > LEASE_SECONDS_MAX)
    throw new RangeError(`a lease of ${seconds} s`);
  return `tcp timeout ${seconds}s, udp timeout ${seconds}s`;
}

function named(table: string): string {
  if (!NAME.test(table)) throw new RangeError(`not a table of the lab: ${table}`);
  return table;
}

function address(text: string): string {
  if (isIP(text) === 0 || text.includes('%')) throw new RangeError(`not an address: ${text}`);
  return text;
}

function port(number: number): string {
  if (!Number.isInteger(number) || number < 1 || number > 65_535)
    throw new RangeError(`not a port: ${number}`);
  return String(number);
}

/** nft wraps an element in `elem` if it has a counter or a timeout, and else lists the plain value. */
interface ListedElement {
  readonly concat?: readonly unknown[];
  readonly elem?: {
    readonly val?: { readonly concat?: readonly unknown[] } | number | string;
    readonly expires?: number;
    readonly counter?: { readonly packets?: number; readonly bytes?: number };
  };
}

interface ListedObject {
  readonly set?: { readonly name?: string; readonly elem?: readonly ListedElement[] };
  readonly rule?: {
    readonly chain?: string;
    readonly expr?: readonly { readonly counter?: { readonly packets?: number; readonly bytes?: number } }[];
  };
}

/** Reads `nft -j list table` back. Throws SyntaxError when it is not such a listing. */
export function parseTable(json: string): NftTableListing {
  const listing = JSON.parse(json) as { readonly nftables?: readonly ListedObject[] };
  if (!Array.isArray(listing.nftables)) throw new SyntaxError('no nftables listing');
  const objects: readonly ListedObject[] = listing.nftables;
  const elementsOf = (name: string): readonly ListedElement[] =>
    objects.flatMap(({ set }) => (set?.name === name ? (set.elem ?? []) : []));
  const expiries = elementsOf('lease').map(({ elem }) => elem?.expires ?? 0);
  const chains = new Map<string, (TrafficCounter | null)[]>();
  for (const { rule } of objects) {
    if (rule?.chain === undefined) continue;
    const counter = rule.expr?.find((part) => part.counter !== undefined)?.counter;
    const counters = chains.get(rule.chain) ?? [];
    counters.push(counter === undefined ? null : countedOf(counter));
    chains.set(rule.chain, counters);
  }
  return {
    leaseSeconds: expiries.length === 0 ? 0 : Math.min(...expiries),
    pairs: SETS.flatMap(({ name, protocol }) =>
      FAMILIES.flatMap(({ suffix }) => elementsOf(name + suffix)).flatMap(({ elem, concat }) => {
        const [peer, number] =
          typeof elem?.val === 'object' ? (elem.val.concat ?? []) : (concat ?? [elem?.val, OTHER_PORTS]);
        if (typeof peer !== 'string' || typeof number !== 'number') return [];
        return [
          {
            peer,
            port: protocol === 'udp' ? (`${number}/udp` as const) : number,
            ...countedOf(elem?.counter ?? {}),
          },
        ];
      }),
    ),
    chains,
  };
}

function countedOf({
  packets = 0,
  bytes = 0,
}: {
  readonly packets?: number;
  readonly bytes?: number;
}): TrafficCounter {
  return { packets, bytes };
}
