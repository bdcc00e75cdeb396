/**
 * The author of a gossip message sends it to every member that it is linked with, and names them in front of the
 * message. So receivers know whether a neighbour still needs it. When all members are linked with each other, nobody
 * forwards anything. Without the names, five nodes would send each message up to sixteen times.
 *
 *   u8 n, n × 4 bytes: the end of the public key of each recipient, message
 *
 * The names are a hint. A member that is named but did not get the message, because its link had just died, gets it by
 * anti-entropy.
 */
import { publicKeyOf, type NodeId } from '../../../protocol/ids.ts';

/** With more recipients, none is named and everybody forwards. A guess: 256 bytes in front of each message. */
const NAMED_MAX = 64;
const NAME_BYTES = 4;
export const RECIPIENTS_BYTES_MAX = 1 + NAMED_MAX * NAME_BYTES;

/** A copy of the message behind the names. */
export function withRecipients(recipients: readonly NodeId[], message: Uint8Array): Uint8Array {
  const named = recipients.length > NAMED_MAX ? [] : recipients;
  const start = 1 + named.length * NAME_BYTES;
  const bytes = new Uint8Array(start + message.length);
  bytes[0] = named.length;
  named.forEach((peer, i) => bytes.set(publicKeyOf(peer).subarray(-NAME_BYTES), 1 + i * NAME_BYTES));
  bytes.set(message, start);
  return bytes;
}

/** The message without the names; null when it ends before them, or has too many. */
export function messageOf(bytes: Uint8Array): Uint8Array | null {
  const [named = Infinity] = bytes;
  const start = 1 + named * NAME_BYTES;
  return named > NAMED_MAX || bytes.length < start ? null : bytes.subarray(start);
}

/** @param bytes a message that `messageOf` accepts */
export function isRecipient(peer: NodeId, bytes: Uint8Array): boolean {
  const name = publicKeyOf(peer).subarray(-NAME_BYTES);
  const end = 1 + (bytes[0] ?? 0) * NAME_BYTES;
  for (let at = 1; at < end; at += NAME_BYTES)
    if (name.every((byte, i) => byte === bytes[at + i])) return true;
  return false;
}
