/**
 * How members find each other beyond the configured addresses. A member met over one lung is introduced to the other
 * lung. Members tell each other about further members. A DNS name may list them all. The node also remembers
 * where each member was.
 */
import { isIPv4, isIPv6 } from 'node:net';
import type { Config } from '../config/config.ts';
import { headStartMs } from '../lungs/overload.ts';
import { TOLD_ADDRESSES_MAX, TOLD_MEMBERS_MAX, type ToldMember } from '../ports.ts';
import type { Core } from '../protocol/core.ts';
import type { LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import { MemberLookup, MEMBER_LOOKUP_DEFAULTS } from '../runtime/member-lookup.ts';
import { Discovery } from '../runtime/discovery.ts';
import { AddressLookup, ADDRESS_LOOKUP_DEFAULTS, ADDRESS_LOOKUP_TO_HTTP } from '../runtime/address-lookup.ts';
import { KnownAddresses, type AddressedLung } from '../runtime/known-addresses.ts';
import { addressFileIn } from '../storage/state-directory.ts';
import type { Lungs } from './lungs.ts';
import { addressesOf, ownAddresses, systemClock as clock } from './machine.ts';

export interface PeerDiscovery {
  /** called when a link to a member has come up over this lung */
  readonly met: (peer: NodeId, lung: LungName) => void;
  /** called when a member enters the active view */
  readonly wanted: (peer: NodeId) => void;
  readonly lookups: readonly { readonly stop: () => void }[];
  readonly addresses: KnownAddresses;
  /** null: no DNS name is configured */
  readonly discovery: Discovery | null;
  /** how many other nodes the known addresses may lead to */
  readonly seeds: () => number;
}

export function makePeerDiscovery(config: Config, core: Core, self: NodeId, lungs: Lungs): PeerDiscovery {
  const { http, p2p } = lungs;
  const putOffMs = (): number => headStartMs(core.healthAt(clock.monotonicMs()));
  const toP2p = new AddressLookup(
    {
      clock,
      isKnown: (peer) =>
        p2p?.current.wants(peer) === false ||
        core.peers().some((one) => one.id === peer && one.p2p.state === 'alive'),
      addressesOf: (peer) => http.p2pAddressesOf(peer),
      introduce: (address, source) => p2p?.addAddress(address, false, source),
      putOffMs,
    },
    ADDRESS_LOOKUP_DEFAULTS,
  );
  const toHttp = new AddressLookup(
    {
      clock,
      isKnown: (peer) => http.isAnswering(peer),
      addressesOf: async (peer) => (await p2p?.current.httpUrlsOf(peer)) ?? null,
      introduce: (url) => http.addAddress(url),
      putOffMs,
    },
    ADDRESS_LOOKUP_TO_HTTP,
  );
  const memberLookup = new MemberLookup(
    {
      clock,
      rng: Math.random,
      self,
      reached: () => reachedOf(core),
      passive: () => passiveOf(core, lungs),
      isMissing: () => core.members().absent.some(({ countsUntilMs }) => countsUntilMs !== null),
      ask: async (peer) => (await p2p?.current.membersOf(peer)) ?? (await http.membersOf(peer)),
      introduce: (address, source) => {
        if (address.startsWith('/')) p2p?.addAddress(address, true, source);
        else http.addAddress(address, true);
      },
    },
    MEMBER_LOOKUP_DEFAULTS,
  );
  const discovery = newDiscovery(config, lungs);
  return {
    met: (peer, lung) => {
      if (p2p !== null) (lung === 'http' ? toP2p : toHttp).met(peer);
      memberLookup.met(peer);
    },
    wanted: (peer) => {
      if (http.urlOf(peer) !== null) toP2p.met(peer);
    },
    lookups: [toP2p, toHttp, memberLookup],
    addresses: newKnownAddresses(config, core, lungs),
    discovery,
    seeds: () => {
      const own = p2p?.current.listenMultiaddrs() ?? [];
      const isOther = (address: string): boolean =>
        !address.endsWith(self) && !own.includes(`${address}/p2p/${self}`);
      const bootstrap = p2p === null ? 0 : config.p2p.bootstrap.filter(isOther).length;
      return Math.max(http.others, bootstrap, Number(discovery?.hasResolved === false));
    },
  };
}

/** The members that this node reaches now, with their addresses, for members that ask. */
export function knownMembers(core: Core, lungs: Lungs): readonly ToldMember[] {
  const { http, p2p } = lungs;
  // An answer has room for 64 members. Each answer includes a random subset of the passive ones.
  const passive = passiveOf(core, lungs);
  const first = Math.floor(Math.random() * passive.length);
  const members = new Set([...reachedOf(core), ...passive.slice(first), ...passive.slice(0, first)]);
  return [...members].slice(0, TOLD_MEMBERS_MAX).map((peer) => ({
    peer,
    addresses: [
      ...(p2p?.current.addressesOf(peer) ?? []).slice(0, TOLD_ADDRESSES_MAX - 1),
      ...(http.isAnswering(peer) ? [http.urlOf(peer) ?? []].flat() : []),
    ],
  }));
}

/** Members that at least one lung reaches now. */
function reachedOf(core: Core): readonly NodeId[] {
  return core
    .peers()
    .filter(({ p2p, http }) => p2p.state === 'alive' || http.state === 'alive')
    .map(({ id }) => id);
}

/** In a large lattice: members outside the active view that answered when they were last asked. */
function passiveOf(core: Core, { http }: Lungs): readonly NodeId[] {
  const { activeView } = core.members();
  return activeView === null
    ? []
    : http.answering.filter((peer) => !activeView.includes(peer) && !core.isOutsider(peer));
}

function newKnownAddresses({ stateDir }: Config, core: Core, { http, p2p }: Lungs): KnownAddresses {
  const lungs = new Map<LungName, AddressedLung>();
  lungs.set('http', {
    addressesOf: (member) => [http.urlOf(member) ?? []].flat(),
    isMissing: (member) => !http.isAnswering(member),
    addAddress: (url) => http.addAddress(url),
  });
  // A large cluster links with a few members only.
  if (p2p !== null)
    lungs.set('p2p', {
      addressesOf: (member) => (p2p.current.wants(member) ? p2p.current.ownEndpointsOf(member) : []),
      isMissing: (member) => p2p.current.wants(member) && !p2p.current.meshPeers().includes(member),
      addAddress: (address) => p2p.current.addAddress(address),
    });
  return new KnownAddresses({ clock, file: addressFileIn(stateDir), lungs, counting: () => core.counting() });
}

/** Replicas of one service share their ports, so a member's address is its IP and this node's own ports. */
function newDiscovery(config: Config, { http, p2p }: Lungs): Discovery | null {
  if (config.discoveryDns === null) return null;
  const found = (ip: string): void => {
    p2p?.addAddress(`/ip${isIPv6(ip) ? 6 : 4}/${ip}/tcp/${p2pPortOf(config)}`);
    http.addAddress(`http://${isIPv6(ip) ? `[${ip}]` : ip}:${config.http.port}`);
  };
  return new Discovery(
    {
      clock,
      resolve: addressesOf,
      ownAddresses: () => new Set(ownAddresses()),
      found,
      onlyIpv4: onlyIpv4(config),
    },
    { name: config.discoveryDns, intervalMinMs: 500, intervalMaxMs: 5_000 },
  );
}

/** The settings that limit this node to IPv4. A host name can resolve to either family. */
function onlyIpv4({ http, p2p }: Config): readonly string[] {
  return [
    ...(isIPv4(http.host) ? ['AETHEL_HTTP_HOST'] : []),
    ...(p2p.enabled && p2p.listen.every((address) => address.startsWith('/ip4/'))
      ? ['AETHEL_P2P_LISTEN']
      : []),
  ];
}

function p2pPortOf({ p2p }: Config): string {
  return /\/tcp\/(\d+)/.exec(p2p.listen[0] ?? '')?.[1] ?? '9000';
}
