/**
 * Encodes the list of recipients that precedes each gossip message. gossip.ts uses the list to avoid needless
 * forwarding.
 *
 * The author of a message sends it directly to every member of the cluster to which it is connected, and lists those
 * members in front of the message. A receiver can then see whether any of its own peers still needs the message. If all
 * members are connected to each other, no node forwards anything. Without the list, each receiver would forward the
 * message to all of its other peers. The format is:
 *
 *   1 byte        the number of recipients
 *   4 bytes each  a short id for each recipient, which is the end of its public key
 *   the rest      the payload
 *
 * The list is only a hint. A member may be listed and still miss the message because its connection has just died. It
 * then recovers the records through anti-entropy, which compares the states of two nodes.
 */
import { toPublicKey, type NodeId } from '../../../protocol/ids.ts';

/**
 * If a message has more recipients than this, none of them is listed, and so every receiver forwards the message. The
 * limit keeps the ids within 256 bytes.
 */
const MAX_LISTED_RECIPIENTS = 64;
const COUNT_BYTES = 1;
const SHORT_ID_BYTES = 4;
export const MAX_RECIPIENT_LIST_BYTES = COUNT_BYTES + MAX_LISTED_RECIPIENTS * SHORT_ID_BYTES;

/** Returns a new buffer that contains the list of recipients, followed by the payload. */
export function prependRecipients(recipients: readonly NodeId[], payload: Uint8Array): Uint8Array {
  const listedRecipients = recipients.length > MAX_LISTED_RECIPIENTS ? [] : recipients;
  const headerBytes = computeHeaderBytes(listedRecipients.length);
  const bytes = new Uint8Array(headerBytes + payload.length);

  bytes[0] = listedRecipients.length;
  listedRecipients.forEach((peer, index) =>
    bytes.set(getShortId(peer), COUNT_BYTES + index * SHORT_ID_BYTES),
  );
  bytes.set(payload, headerBytes);
  return bytes;
}

/** Returns the payload of a gossip message, or null if the list of recipients is truncated or too long. */
export function extractGossipPayload(bytes: Uint8Array): Uint8Array | null {
  const recipientCount = bytes[0];
  if (recipientCount === undefined || recipientCount > MAX_LISTED_RECIPIENTS) return null;

  const headerBytes = computeHeaderBytes(recipientCount);
  return bytes.length < headerBytes ? null : bytes.subarray(headerBytes);
}

/**
 * Returns whether a peer is listed as a recipient of a gossip message.
 *
 * @param bytes a message for which `extractGossipPayload` does not return null
 */
export function isRecipient(peer: NodeId, bytes: Uint8Array): boolean {
  const shortId = getShortId(peer);
  const recipientCount = bytes[0] ?? 0;
  const headerBytes = computeHeaderBytes(recipientCount);

  for (let offset = COUNT_BYTES; offset < headerBytes; offset += SHORT_ID_BYTES) {
    const isMatch = shortId.every((byte, index) => byte === bytes[offset + index]);
    if (isMatch) return true;
  }
  return false;
}

function getShortId(peer: NodeId): Uint8Array {
  return toPublicKey(peer).subarray(-SHORT_ID_BYTES);
}

function computeHeaderBytes(recipientCount: number): number {
  return COUNT_BYTES + recipientCount * SHORT_ID_BYTES;
}
