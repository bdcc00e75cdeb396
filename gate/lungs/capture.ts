/**
 * Reads what tcpdump wrote (pcap, Ethernet, IPv4). Each direction of a TCP connection becomes one piece again, so that
 * a text is found even where it begins in one packet and ends in the next.
 */
import { publicKeyOf } from '../../node/protocol/ids.ts';
import type { NodeId } from '../../node/protocol/ids.ts';

interface Flow {
  readonly ports: readonly [from: number, to: number];
  readonly bytes: Buffer;
}

const FILE_HEADER_BYTES = 24;
const PACKET_HEADER_BYTES = 16;
const ETHERNET_BYTES = 14;
const IPV4 = 0x0800;
const TCP = 6;

/** @param capture may end in the middle of a packet */
export function flowsIn(capture: Buffer): readonly Flow[] {
  const flows = new Map<string, { readonly ports: Flow['ports']; readonly pieces: Buffer[] }>();
  for (const packet of packetsIn(capture)) {
    if (packet.length < ETHERNET_BYTES + 40 || packet.readUInt16BE(12) !== IPV4) continue;
    const ip = packet.subarray(ETHERNET_BYTES);
    if (ip.readUInt8(9) !== TCP) continue;
    const tcp = ip.subarray(4 * (ip.readUInt8() & 15), ip.readUInt16BE(2));
    const ports = [tcp.readUInt16BE(), tcp.readUInt16BE(2)] as const;
    const key = `${ip.toString('hex', 12, 20)} ${ports.join(' ')}`;
    const flow = flows.get(key) ?? { ports, pieces: [] };
    flow.pieces.push(tcp.subarray(4 * (tcp.readUInt8(12) >> 4)));
    flows.set(key, flow);
  }
  return [...flows.values()].map(({ ports, pieces }) => ({ ports, bytes: Buffer.concat(pieces) }));
}

function* packetsIn(capture: Buffer): Generator<Buffer, void, undefined> {
  for (let at = FILE_HEADER_BYTES; at + PACKET_HEADER_BYTES <= capture.length;) {
    const from = at + PACKET_HEADER_BYTES;
    at = from + capture.readUInt32LE(at + 8);
    if (at <= capture.length) yield capture.subarray(from, at);
  }
}

/** @returns the secrets that can be read in these bytes */
export function readableIn(heard: Buffer, secrets: Iterable<string>): readonly string[] {
  return [...secrets].filter((secret) => formsOf(secret).some((form) => heard.includes(form)));
}

/**
 * Encrypted HTTP messages begin with nearly the same text. If two different ones have the same bytes there, they share
 * a keystream, and one reveals the other. A packet that TCP has sent twice is the same from its first byte on.
 */
export function repeatsKeystream(streams: readonly Buffer[]): boolean {
  const starts = new Map<string, string>();
  for (const body of streams.flatMap((stream) => stream.toString('latin1').split('\r\n\r\n').slice(1))) {
    const [start, encrypted] = [body.slice(0, 32), body.slice(32, 56)];
    // Requests of kind 2 rightly repeat the end of the handshake (protocol.md), and headers are text.
    if (start.startsWith('\x02') || encrypted.replaceAll(/[^\x80-\xFF]/g, '').length < 8) continue;
    if ((starts.get(encrypted) ?? start) !== start) return true;
    starts.set(encrypted, start);
  }
  return false;
}

/** @returns the secret as text and, for a root or a node's id, as the bytes that it stands for */
function formsOf(secret: string): readonly Buffer[] {
  const text = Buffer.from(secret);
  if (/^[0-9a-f]{64}$/.test(secret)) return [text, Buffer.from(secret, 'hex')];
  return secret.startsWith('12D3') ? [text, Buffer.from(publicKeyOf(secret as NodeId))] : [text];
}
