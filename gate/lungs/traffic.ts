/**
 * Measures which lung carries the writes of a node, and whether anybody can read them there. Heartbeats and polls keep
 * both lungs busy in every mode. So the node gets one value that outweighs them, and its traffic is captured until the
 * others have that value.
 */
import { createHash } from 'node:crypto';
import { TRIAL_KEY_PREFIX } from '../cluster/trial-keys.ts';
import { getErrorMessage } from '../util/errors.ts';
import { tryWaitUntil } from '../best-effort-wait.ts';
import { readableIn, repeatsKeystream } from './capture.ts';
import { isOnNamedLung } from './checkers/traffic.ts';
import type { TrafficCapture } from '../observations.ts';
import { capture } from './wire.ts';
import type { Member } from '../member.ts';
import { LATTICE_EVENTS } from '../observations.ts';
import type { GateContext } from '../context.ts';

const VALUE_BYTES = 32_768;
/** When a heartbeat is late, a node may rightly send a write over the other lung. That does not happen every time. */
const ATTEMPTS = 3;

/** Records a `traffic` event, unless the node reaches nobody. @returns the mode, if the capture is complete */
export async function measureTraffic(context: GateContext, member: Member): Promise<string | null> {
  let line: TrafficCapture | null = null;
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const next = await context.captureQueue.add(() => measureOnce(context, member));
    if (next?.captured || !line?.captured) line = next;
    if (line === null || isOnNamedLung(line) || (line.captured?.readable.length ?? 0) > 0) break;
  }
  if (line !== null) context.history.add(LATTICE_EVENTS.traffic.createOp(line, member.node.name));
  return line?.captured ? line.mode : null;
}

async function measureOnce(
  context: GateContext,
  { node: { name: node }, client }: Member,
): Promise<TrafficCapture | null> {
  const { members, reachability, history } = context;
  const situation = reachability.computeSnapshot(history.now());
  const readers = members.filter((one) => situation.listExpectedReaders(node).includes(one.node.name));
  const peer = readers.find((one) => situation.isReachable(node, one.node.name, 'http'))?.node.name;
  const before = await client.fetchStatus().catch(() => null);
  if (peer === undefined || before === null || before.sync_mode === 'NONE') return null;

  const key = `${TRIAL_KEY_PREFIX}traffic/${node}`;
  // It looks random, but a simulated run stays the same.
  const value = createHash('shake256', { outputLength: (VALUE_BYTES * 3) / 4 })
    .update(String(history.now()))
    .digest('base64url');
  // The node may end at any time, and its capture with it.
  const failed = (error: unknown): null => {
    context.reportProgress(`no capture of ${node}: ${getErrorMessage(error)}`);
    return null;
  };
  const end = await capture(context.cluster, node, peer).catch(failed);
  const store = client.createKeyValueClient();
  const written = await store.put(key, value).catch(() => null);
  const haveIt = async (): Promise<boolean> => {
    const found = await Promise.all(readers.map((reader) => reader.client.get(key).catch(() => null)));
    return found.every((entry) => entry?.value === value);
  };
  const hasArrived = await tryWaitUntil(context, haveIt);
  const after = await client.fetchStatus().catch(() => null);
  const sent = (await end?.().catch(failed)) ?? null;
  await store.put(key, 0).catch(() => undefined);

  const line = { mode: before.sync_mode, valueBytes: VALUE_BYTES };
  if (sent === null || !hasArrived || after?.mode_since !== before.mode_since)
    return { ...line, captured: null };
  const roots = [before.merkle_root, written?.merkle_root, after.merkle_root].filter(
    (root) => root !== undefined,
  );
  const secrets = new Set([key, value.slice(0, 32), before.peer_id, ...roots]);
  const readable = (['p2p', 'http'] as const).flatMap((lung) =>
    readableIn(Buffer.concat(sent[lung].streams), secrets)
      .slice(0, 10)
      .map((text) => ({ lung, text })),
  );
  const repeats = repeatsKeystream(sent.http.streams) && { repeatsKeystream: true };
  return { ...line, captured: { p2p: sent.p2p.bytes, http: sent.http.bytes, readable, ...repeats } };
}
