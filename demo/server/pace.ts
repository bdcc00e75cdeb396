/**
 * Limits the load that the demo puts on its nodes.
 *
 * - Nodes report changes as events. The demo also polls each node's status, five times a second with five nodes.
 *   The status names all members, so the load grows with the square of the nodes, and the poll interval grows by the
 *   same factor. A node that answers slowly is also polled less often.
 * - A write costs every node something, so the load grows with writes × nodes; this product stays constant.
 */

/**
 * Up to this many nodes are asked at the full rate. Measured: five nodes with the control room take a small share of
 * two slow cores.
 */
const FULL_RATE_NODES = 5;
/** The status of a larger lattice names no more members than this, because its nodes keep bounded views. */
const NAMED_MAX = 20;
/** A healthy node answers in some milliseconds; a client that waits longer asks another node. */
const ANSWER_TIMEOUT_MS = 2000;
/** Up to this many nodes answer within that timeout on two cores. */
const QUICK_NODES_MAX = 10;
/** Up to this many nodes keep their default heartbeats. */
const USUAL_HEARTBEATS_MAX = 20;
/** After an answer, the pause lasts this many times as long as the answer took. */
const REST_PER_ANSWER = 4;

/**
 * @param everyMs between two questions to one node of a small cluster
 * @param tookMs how long the last answer took
 * @returns ms until the next question
 */
export function pauseBetween(everyMs: number, nodes: number, tookMs: number): number {
  return Math.max(
    everyMs * Math.max(1, (nodes * Math.min(nodes, NAMED_MAX)) / FULL_RATE_NODES ** 2),
    REST_PER_ANSWER * tookMs,
  );
}

/** Whether this many nodes saturate a small machine whenever something happens. */
export function isCrowd(nodes: number): boolean {
  return nodes > QUICK_NODES_MAX;
}

/** Heartbeats are most of what an idle node costs. More than twenty nodes send a quarter as many. */
export function settingsFor(nodes: number): Readonly<Record<string, string>> {
  return nodes > USUAL_HEARTBEATS_MAX
    ? { AETHEL_HEARTBEAT_INTERVAL_MS: '1000', AETHEL_SUSPICION_MS: '4000' }
    : {};
}

/** Longer in a large cluster, where early retries would only add to the load: 20 s with fifty nodes. */
export function answerTimeoutMs(nodes: number): number {
  return isCrowd(nodes) ? (ANSWER_TIMEOUT_MS * nodes) / FULL_RATE_NODES : ANSWER_TIMEOUT_MS;
}

/** @returns how many times longer the payers wait between two payments: 1 with five nodes, 2.5 in a crowd */
export function slowdownOf(nodes: number): number {
  return Math.max(1, Math.min(2.5, nodes / FULL_RATE_NODES));
}
