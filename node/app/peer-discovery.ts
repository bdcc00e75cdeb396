/**
 * Sets up the mechanisms by which a node finds members of its cluster beyond the configured addresses. The node has two
 * lungs (transports), libp2p (called P2P) and HTTP, and each lung needs its own address for a member.
 *
 * - When one lung connects to a member, the node requests that member's address for the other lung.
 * - Members send each other the addresses of the members that they know.
 * - A DNS name may resolve to the addresses of all members.
 * - The node saves the members' addresses, so that it finds them again after a restart.
 */
import { isIPv4, isIPv6 } from 'node:net';
import type { Config } from '../config/config.ts';
import { computeHeadStartMs } from '../lungs/overload.ts';
import { MAX_SHARED_ADDRESSES, MAX_SHARED_MEMBERS, type MemberAddresses } from '../ports.ts';
import type { Core } from '../protocol/core.ts';
import type { LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import { MemberLookup, MEMBER_LOOKUP_DEFAULTS } from '../runtime/member-lookup.ts';
import { DnsDiscovery } from '../runtime/dns-discovery.ts';
import {
  AddressLookup,
  ADDRESS_LOOKUP_DEFAULTS,
  HTTP_ADDRESS_LOOKUP_OPTIONS,
} from '../runtime/address-lookup.ts';
import { KnownAddresses, type LungAddressSource } from '../runtime/known-addresses.ts';
import { createHintFileAccessor } from '../storage/state-directory.ts';
import type { Lungs } from './lungs.ts';
import { systemClock as clock } from '../system/clock.ts';
import { resolveHostName, listLocalAddresses } from './machine.ts';

/** The limits of the interval between two lookups of the DNS name. */
const MIN_DNS_INTERVAL_MS = 500;
const MAX_DNS_INTERVAL_MS = 5_000;
const DEFAULT_P2P_PORT = '9000';

export interface PeerDiscovery {
  /** Must be called when a link to a member has come up over this lung. */
  readonly handleLinkUp: (peer: NodeId, lung: LungName) => void;
  /** Must be called when a member enters the active view, which is the set of members that this node links with. */
  readonly handlePeerAdded: (peer: NodeId) => void;
  /** The background lookups, which must be stopped when the node stops. */
  readonly lookups: readonly { readonly stop: () => void }[];
  /** Saves the members' addresses in the state directory. */
  readonly knownAddresses: KnownAddresses;
  /** The discovery by DNS, or null if no DNS name is configured. */
  readonly dnsDiscovery: DnsDiscovery | null;
  /** Estimates how many other nodes the configuration and DNS point to. */
  readonly countSeedNodes: () => number;
}

export function createPeerDiscovery(config: Config, core: Core, ownId: NodeId, lungs: Lungs): PeerDiscovery {
  // `p2p` is null if P2P is disabled. That lung can be replaced at runtime, so `p2p.current` is its current instance.
  const { http, p2p } = lungs;
  const p2pAddressLookup = createP2pAddressLookup(core, lungs);
  const httpAddressLookup = createHttpAddressLookup(core, lungs);
  const memberLookup = createMemberLookup(core, ownId, lungs);
  const dnsDiscovery = createDnsDiscovery(config, lungs);

  return {
    handleLinkUp: (peer, lung) => {
      if (p2p !== null) {
        const otherLungLookup = lung === 'http' ? p2pAddressLookup : httpAddressLookup;
        otherLungLookup.startLookup(peer);
      }
      memberLookup.handleLinkUp(peer);
    },
    handlePeerAdded: (peer) => {
      // The member's P2P addresses are requested over HTTP, which needs its URL.
      if (http.findUrl(peer) !== null) p2pAddressLookup.startLookup(peer);
    },
    lookups: [p2pAddressLookup, httpAddressLookup, memberLookup],
    knownAddresses: createKnownAddresses(config, core, lungs),
    dnsDiscovery,
    countSeedNodes: () => {
      const bootstrapPeerCount = countBootstrapPeers(config, ownId, lungs);
      // A DNS name that has not been resolved yet may lead to at least one other node.
      const unresolvedNameCount = dnsDiscovery?.hasResolved === false ? 1 : 0;
      // The two lungs' addresses may lead to the same nodes, so the counts are not added up.
      return Math.max(http.peerUrlCount, bootstrapPeerCount, unresolvedNameCount);
    },
  };
}

/** Lists the members that this node reaches, with their addresses, in response to another member's request. */
export function listMembersToShare(core: Core, lungs: Lungs): readonly MemberAddresses[] {
  // A response may not have room for all passive members, which are those outside this node's active view. Their list
  // is rotated by a random offset, so that different responses include different members.
  const passiveMembers = listPassiveMembers(core, lungs);
  const offset = Math.floor(Math.random() * passiveMembers.length);
  const rotatedPassiveMembers = [...passiveMembers.slice(offset), ...passiveMembers.slice(0, offset)];

  const allMembers = new Set([...listReachableMembers(core), ...rotatedPassiveMembers]);
  const includedMembers = [...allMembers].slice(0, MAX_SHARED_MEMBERS);
  return includedMembers.map((peer) => ({ peer, addresses: listAddressesToShare(peer, lungs) }));
}

function listAddressesToShare(member: NodeId, lungs: Lungs): readonly string[] {
  const { http, p2p } = lungs;
  const allP2pAddresses = p2p?.current.listPeerAddresses(member) ?? [];
  // One place in the list is reserved for the HTTP URL.
  const p2pAddresses = allP2pAddresses.slice(0, MAX_SHARED_ADDRESSES - 1);
  const httpUrls = http.isResponding(member) ? listHttpUrls(member, lungs) : [];
  return [...p2pAddresses, ...httpUrls];
}

/** Returns a list with the member's URL, or an empty list if the URL is unknown. */
function listHttpUrls(member: NodeId, { http }: Lungs): readonly string[] {
  const url = http.findUrl(member);
  return url === null ? [] : [url];
}

/** Lists the members that at least one lung currently reaches. */
function listReachableMembers(core: Core): readonly NodeId[] {
  const reachablePeers = core
    .getPeerReports()
    .filter(({ p2p, http }) => p2p.state === 'alive' || http.state === 'alive');
  return reachablePeers.map((peer) => peer.id);
}

/**
 * Lists the passive members that responded to their last HTTP request. A member is passive if it is outside this node's
 * active view. Only large clusters have passive members, because a node in a small cluster links with all members.
 */
function listPassiveMembers(core: Core, { http }: Lungs): readonly NodeId[] {
  const { activeView } = core.getMembersReport();
  if (activeView === null) return [];
  return http.respondingPeers.filter((peer) => !activeView.includes(peer) && !core.isNonMember(peer));
}

/** Counts the configured P2P bootstrap addresses, without those that belong to this node itself. */
function countBootstrapPeers(config: Config, ownId: NodeId, { p2p }: Lungs): number {
  if (p2p === null) return 0;

  const listenAddresses = p2p.current.getListenMultiaddrs();
  const isOwnAddress = (address: string): boolean =>
    address.endsWith(ownId) || listenAddresses.includes(`${address}/p2p/${ownId}`);
  return config.p2p.bootstrap.filter((address) => !isOwnAddress(address)).length;
}

/** Computes the extra time for which this node delays a lookup because it is overloaded. */
function computeOverloadDelayMs(core: Core): number {
  const healthMultiplier = core.getHealthMultiplier(clock.getMonotonicMs());
  return computeHeadStartMs(healthMultiplier);
}

/** Creates the lookup that requests a member's P2P addresses over HTTP. */
function createP2pAddressLookup(core: Core, { http, p2p }: Lungs): AddressLookup {
  return new AddressLookup(
    {
      clock,
      isAddressKnown: (member) => {
        // Returning true skips the lookup. A member that is outside the active view or dial-out-only is not dialled.
        if (p2p?.current.isInActiveView(member) === false || http.isDialOutOnly(member)) return true;
        return core.getPeerReports().some((peer) => peer.id === member && peer.p2p.state === 'alive');
      },
      requestAddresses: (member) => http.fetchP2pAddresses(member),
      addAddress: (address, source) => {
        // A second-hand address is one that a third member has reported. Here the member reports its own address.
        const isSecondHand = false;
        p2p?.addAddress(address, isSecondHand, source);
      },
      getOverloadDelayMs: () => computeOverloadDelayMs(core),
    },
    ADDRESS_LOOKUP_DEFAULTS,
  );
}

/** Creates the lookup that requests a member's HTTP URLs over P2P. */
function createHttpAddressLookup(core: Core, { http, p2p }: Lungs): AddressLookup {
  return new AddressLookup(
    {
      clock,
      isAddressKnown: (member) => http.isResponding(member) || http.isDialOutOnly(member),
      requestAddresses: async (member) => {
        const urls = await p2p?.current.fetchHttpUrls(member);
        return urls ?? null;
      },
      addAddress: (url) => http.addAddress(url),
      getOverloadDelayMs: () => computeOverloadDelayMs(core),
    },
    HTTP_ADDRESS_LOOKUP_OPTIONS,
  );
}

/** Creates the lookup that requests the addresses of further members from the members that this node reaches. */
function createMemberLookup(core: Core, ownId: NodeId, lungs: Lungs): MemberLookup {
  const { http, p2p } = lungs;
  return new MemberLookup(
    {
      clock,
      rng: Math.random,
      self: ownId,
      listReachableMembers: () => listReachableMembers(core),
      listPassiveMembers: () => listPassiveMembers(core, lungs),
      isAnyMemberUnreachable: () => core.getMembersReport().absent.length > 0,
      requestMembers: async (peer) => {
        const membersFromP2p = await p2p?.current.fetchMembers(peer);
        const members = membersFromP2p ?? (await http.fetchMembers(peer));
        return members?.filter((member) => !http.isDialOutOnly(member.peer)) ?? null;
      },
      addAddress: (address, source) => {
        const isSecondHand = true;
        const isMultiaddr = address.startsWith('/');
        if (isMultiaddr) p2p?.addAddress(address, isSecondHand, source);
        else http.addAddress(address, isSecondHand);
      },
    },
    MEMBER_LOOKUP_DEFAULTS,
  );
}

function createKnownAddresses({ stateDir }: Config, core: Core, lungs: Lungs): KnownAddresses {
  const { http, p2p } = lungs;
  const addressSources = new Map<LungName, LungAddressSource>();

  addressSources.set('http', {
    listAddresses: (member) => listHttpUrls(member, lungs),
    isUnreachable: (member) => !http.isResponding(member),
    addAddress: (url) => http.addAddress(url),
  });

  if (p2p !== null) {
    // In a large cluster, the P2P lung links with only a few members. The addresses of the others are not needed.
    addressSources.set('p2p', {
      listAddresses: (member) =>
        p2p.current.isInActiveView(member) ? p2p.current.listSelfReportedEndpoints(member) : [],
      isUnreachable: (member) =>
        p2p.current.isInActiveView(member) && !p2p.current.listGossipPeers().includes(member),
      addAddress: (address) => p2p.current.addAddress(address),
    });
  }

  return new KnownAddresses({
    clock,
    file: createHintFileAccessor(stateDir, 'addresses.json'),
    lungs: addressSources,
    listQuorumMembers: () => core.listCountedMembers(),
  });
}

/** Creates the discovery by DNS, or returns null if no DNS name is configured. */
function createDnsDiscovery(config: Config, { http, p2p }: Lungs): DnsDiscovery | null {
  if (config.discoveryDns === null) return null;

  // DNS returns only IP addresses. The replicas of one service use the same ports, so this node's own ports apply.
  const addPeerAddresses = (ip: string): void => {
    const ipVersion = isIPv6(ip) ? 6 : 4;
    p2p?.addAddress(`/ip${ipVersion}/${ip}/tcp/${getP2pPort(config)}`);

    const urlHost = isIPv6(ip) ? `[${ip}]` : ip;
    http.addAddress(`http://${urlHost}:${config.http.port}`);
  };

  return new DnsDiscovery(
    {
      clock,
      resolve: resolveHostName,
      getLocalAddresses: () => new Set(listLocalAddresses()),
      onAddressFound: addPeerAddresses,
      ipv4OnlySettings: listIpv4OnlySettings(config),
    },
    { name: config.discoveryDns, minIntervalMs: MIN_DNS_INTERVAL_MS, maxIntervalMs: MAX_DNS_INTERVAL_MS },
  );
}

/**
 * Lists the names of the settings that make this node listen on IPv4 only. A setting with a host name is not listed,
 * because a host name can also resolve to an IPv6 address.
 */
function listIpv4OnlySettings({ http, p2p }: Config): readonly string[] {
  const settingNames: string[] = [];
  if (isIPv4(http.host)) settingNames.push('AETHEL_HTTP_HOST');

  const isP2pIpv4Only = p2p.enabled && p2p.listen.every((address) => address.startsWith('/ip4/'));
  if (isP2pIpv4Only) settingNames.push('AETHEL_P2P_LISTEN');
  return settingNames;
}

/** Returns the TCP port in the first address on which the P2P lung listens. */
function getP2pPort({ p2p }: Config): string {
  const firstListenAddress = p2p.listen[0] ?? '';
  const portMatch = /\/tcp\/(\d+)/.exec(firstListenAddress);
  return portMatch?.[1] ?? DEFAULT_P2P_PORT;
}
