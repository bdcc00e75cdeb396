/**
 * Reads the whole state of every node, after the clients have stopped. A listing leaves out tombstones, which the root
 * covers. So each node is also asked for a backup, which has all live records.
 */
import { LatticeError } from '../../client/index.ts';
import { greatestFirst } from '../../node/protocol/state/merge.ts';
import { isExpiry } from '../../node/protocol/state/expiry.ts';
import type { SignedRecord } from '../../node/protocol/state/record.ts';
import { NodeUnreachableError } from '../cluster/client.ts';
import type { NodeClient } from '../cluster/client.ts';
import { parseJsonOrText } from '../util/json.ts';
import { poll } from '../util/poll.ts';
import { extractLabel } from '../keys.ts';
import type { Member } from '../member.ts';
import { foundOf } from './recorder.ts';
import type { ClientDependencies } from '../loops.ts';
import { LATTICE_EVENTS } from '../observations.ts';
import type { FinalEntry } from '../observations.ts';

const PAGE = 1_000;
/** Longer than the model lets a value outlive its time. */
const EXPIRY_WAIT = { everyMs: 400, budgetMs: 15_000 };
/** A value with a longer time-to-live is meant to outlive the run. */
const SOON_MS = 60_000;
/** The purge of tombstones changes the root every ten seconds. */
const TRIES = 5;

/**
 * Waits until the values with a short time-to-live are gone on one node. If they stay, the model reports them. A
 * listing would miss those that have lost a conflict.
 */
export async function untilExpired({ members: [member], time, signal }: ClientDependencies): Promise<void> {
  const areGone = async (): Promise<true | null> => {
    const { records = [] } = (await member?.client.fetchBackup()) ?? {};
    return records.every(({ expiresAt = Infinity, stamp }) => expiresAt - stamp.wallMs >= SOON_MS) || null;
  };
  await poll(() => areGone().catch(unanswered), { ...EXPIRY_WAIT, time, signal });
}

/** @returns false if the node does not answer */
export async function readFinal({ history }: ClientDependencies, { node, client }: Member): Promise<boolean> {
  const state = await stateOf(client).catch(unanswered);
  if (state === null) return false;
  const { records, listed, ...final } = state;
  const byKey = Map.groupBy(records, ({ key }) => key);
  const keys = [...new Set([...byKey.keys(), ...listed.keys()])];
  for (let from = 0; from < keys.length; from += PAGE) {
    const entries = keys.slice(from, from + PAGE).map((key) => ({
      key,
      records: (byKey.get(key) ?? []).toSorted(greatestFirst).map(recordOf),
      listed: listed.get(key) ?? [],
    }));
    history.add(LATTICE_EVENTS.entries.createOp(entries, node.name));
  }
  history.add(LATTICE_EVENTS.final.createOp({ ...final }, node.name));
  return true;
}

/** A backup changes the root, because the node logs it. So it has the state of the listing before it, or after it. */
async function stateOf(client: NodeClient) {
  let listing = await listingOf(client);
  for (let left = TRIES; ; left -= 1) {
    const { root, size, records } = await client.fetchBackup();
    const fits = (): boolean => listing.isSteady && listing.told.every((told) => told === root);
    if (!fits()) listing = await listingOf(client);
    if (fits() || left === 1) return { root, size, records, ...listing };
  }
}

async function listingOf(client: NodeClient) {
  const store = client.createKeyValueClient({ pageSize: PAGE });
  for (let left = TRIES; ; left -= 1) {
    const before = await client.fetchRoots();
    const listed = new Map<string, FinalEntry['listed']>();
    for await (const entry of store.list()) {
      const earlier = listed.get(entry.key) ?? [];
      listed.set(entry.key, [...earlier, { ...foundOf(entry), version: entry.version }]);
      // The listing is wrong, and may never end.
      if (earlier.length > 0) break;
    }
    const keys = new Set<string>();
    for await (const key of store.keys()) if (keys.size === keys.add(key).size) break;
    const counts = [keys.size, await store.count()];
    const told = await client.fetchRoots();
    const isSteady = before.join() === told.join();
    if (isSteady || left === 1) return { listed, counts, told, isSteady };
  }
}

function recordOf(record: SignedRecord): FinalEntry['records'][number] {
  const { id, value, expiresAt } = record;
  const label = value === null ? null : extractLabel(parseJsonOrText(value));
  return { id, value: label, ...((expiresAt !== undefined || isExpiry(record)) && { expiry: true }) };
}

export function unanswered(error: unknown): null {
  if (error instanceof LatticeError || error instanceof NodeUnreachableError) return null;
  throw error;
}
