/**
 * Asks a linked member for addresses. All answers are hints, because whoever answers at an address must authenticate.
 *
 * The members that it knows, each with its addresses:
 *
 *   frame: empty ──▶      ◀── frame: n × (32 key; n × (u16 length, address)), counts as varints
 *
 * The port at which it answers HTTP. The host is the address from which it connects, so it cannot point to another one:
 *
 *   frame: empty ──▶      ◀── frame: u16 port; 0: none that you could reach
 */
import { FrameError } from '../../../errors.ts';
import { TOLD_ADDRESSES_MAX, TOLD_MEMBERS_MAX, type ToldMember } from '../../../ports.ts';
import { ByteReader, ByteWriter, CodecError } from '../../../protocol/codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type NodeId } from '../../../protocol/ids.ts';
import { hostOf, isLoopback } from './multiaddrs.ts';
import { request, serve, type RequestProtocol } from '../streams/request-response.ts';
import type { Connection, Stack } from '../libp2p/types.ts';

const ADDRESS_BYTES_MAX = 512;
/** Enough for 64 members with four addresses of a usual length. Longer lists are cut. */
const MEMBERS_BYTES_MAX = 65_536;
const PORT_BYTES = 2;
const MEMBERS = { id: '/aethel/members/1.0.0', requestBytesMax: 0, responseBytesMax: MEMBERS_BYTES_MAX };
const HTTP_PORT = { id: '/aethel/http/1.0.0', requestBytesMax: 0, responseBytesMax: PORT_BYTES };

/** Where this node listens for HTTP. */
export interface HttpListen {
  readonly host: string;
  readonly port: number;
}

export interface PeerExchangeModules {
  readonly stack: Stack;
  readonly connectionTo: (peer: NodeId) => Connection | null;
  /** the members that this node knows */
  readonly members: () => readonly ToldMember[];
  /** null while nothing listens */
  readonly httpListen: () => HttpListen | null;
}

/** Both sides of the two protocols. Its questions never reject. */
export class PeerExchange {
  readonly #modules: PeerExchangeModules;
  readonly #streamTimeoutMs: number;

  constructor(modules: PeerExchangeModules, options: { readonly streamTimeoutMs: number }) {
    this.#modules = modules;
    this.#streamTimeoutMs = options.streamTimeoutMs;
  }

  async start(): Promise<void> {
    const { stack, members, httpListen } = this.#modules;
    await serve(stack, MEMBERS, this.#streamTimeoutMs, () => encodeMembers(members()));
    await serve(stack, HTTP_PORT, this.#streamTimeoutMs, (_request, { remoteAddr }) =>
      portFor(remoteAddr.toString(), httpListen()),
    );
  }

  /** @returns members with the addresses that can be reached from here; null without a valid answer */
  membersOf(peer: NodeId): Promise<readonly ToldMember[] | null> {
    return this.#ask(peer, MEMBERS, (body, seenAt) =>
      decodeMembers(body).map(({ peer: member, addresses }) => ({
        peer: member,
        addresses: addresses.filter((address) => isLoopback(address) === isLoopback(seenAt)),
      })),
    );
  }

  /** @returns a base URL; an empty list when the member has none for us; null when it did not answer */
  httpUrlsOf(peer: NodeId): Promise<readonly string[] | null> {
    return this.#ask(peer, HTTP_PORT, (body, seenAt) => {
      const url = body.length === PORT_BYTES ? urlAt(seenAt, body) : null;
      return url === null ? [] : [url];
    });
  }

  async #ask<T>(
    peer: NodeId,
    protocol: RequestProtocol,
    read: (body: Uint8Array, seenAt: string) => T,
  ): Promise<T | null> {
    const connection = this.#modules.connectionTo(peer);
    if (connection === null) return null;
    try {
      const signal = AbortSignal.timeout(this.#streamTimeoutMs);
      return read(
        await request(connection, protocol, new Uint8Array(0), signal),
        connection.remoteAddr.toString(),
      );
    } catch {
      return null;
    }
  }
}

/** Leaves out members and addresses beyond the limits. */
export function encodeMembers(members: readonly ToldMember[]): Uint8Array {
  const told = members.slice(0, TOLD_MEMBERS_MAX);
  const writer = new ByteWriter(MEMBERS_BYTES_MAX).varint(told.length);
  for (const { peer, addresses } of told) {
    const short = addresses
      .filter((address) => Buffer.byteLength(address) <= ADDRESS_BYTES_MAX)
      .slice(0, TOLD_ADDRESSES_MAX);
    writer.bytes(publicKeyOf(peer)).varint(short.length);
    for (const address of short) writer.text16(address);
  }
  return writer.finish();
}

/** @throws FrameError when the bytes are not a valid list of members */
export function decodeMembers(bytes: Uint8Array): readonly ToldMember[] {
  try {
    const reader = new ByteReader(bytes);
    const members = Array.from({ length: atMost(reader.varint(), TOLD_MEMBERS_MAX) }, () => {
      const peer = nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES));
      const addresses = Array.from({ length: atMost(reader.varint(), TOLD_ADDRESSES_MAX) }, () =>
        reader.text16(ADDRESS_BYTES_MAX),
      );
      return { peer, addresses };
    });
    reader.end();
    return members;
  } catch (error) {
    if (error instanceof CodecError) throw new FrameError(`list of members: ${error.reason}`);
    throw error;
  }
}

function atMost(count: number, max: number): number {
  if (count > max) throw new CodecError(`${count} of at most ${max}`);
  return count;
}

/** A node that listens on loopback tells its port only to members on this machine. */
function portFor(seenAt: string, listen: HttpListen | null): Uint8Array {
  const isReachable = listen !== null && (!isLoopback(listen.host) || isLoopback(seenAt));
  const body = Buffer.alloc(PORT_BYTES);
  body.writeUInt16BE(isReachable ? listen.port : 0);
  return body;
}

/** @returns null without a port, and when `seenAt` has no IP address */
export function urlAt(seenAt: string, body: Uint8Array): string | null {
  const port = new DataView(body.buffer, body.byteOffset, body.length).getUint16(0);
  const host = hostOf(seenAt);
  if (port === 0 || !/^\/(?:ip4|ip6)\//.test(seenAt)) return null;
  return `http://${host.includes(':') ? `[${host}]` : host}:${port}`;
}
