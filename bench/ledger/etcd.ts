/**
 * Batches of transfers as transactions on etcd. One request reads all their balances. A second one writes them and the
 * ids, if none has changed and the ids are unused. A conflict repeats both.
 */
import { memberOf } from '../cluster/contender.ts';
import { base64, type Etcd } from '../cluster/etcd.ts';
import { ACCOUNTS, OPENING_BALANCE, sideOf, until, type Bank, type Side } from './bank.ts';

const PUTS_PER_TRANSACTION = 1_000;

/** Keys and values are in base64, and 64-bit numbers are strings. */
interface Range {
  readonly kvs: readonly { readonly key: string; readonly value: string; readonly mod_revision: string }[];
}

export interface EtcdBank extends Bank {
  /** Whether the north has no leader and the south agrees on one of its own. If so, each side keeps to its members. */
  isCut(): Promise<boolean>;
}

/** Opens the accounts. All clients ask the leader, which is etcd's fastest way. */
export async function openEtcdBank(etcd: Etcd, signal: AbortSignal): Promise<EtcdBank> {
  const leader = await etcd.leader();
  let members: Record<Side, number> = { north: leader, south: leader };
  // Long answers come in chunks, which the pool does not read.
  const postLong = async (side: Side, call: string, body: object): Promise<unknown> => {
    const url = `${memberOf(etcd.urls, members[side])}/v3/kv/${call}`;
    const response = await fetch(url, { method: 'POST', body: JSON.stringify(body), signal });
    if (!response.ok) throw new Error(`etcd answered ${response.status}: ${await response.text()}`);
    return response.json();
  };
  const transact = async (side: Side, body: object): Promise<unknown> =>
    JSON.parse(await etcd.post(members[side], '/v3/kv/txn', JSON.stringify(body)));
  for (let i = 0; i < ACCOUNTS.length; i += PUTS_PER_TRANSACTION) {
    const success = ACCOUNTS.slice(i, i + PUTS_PER_TRANSACTION).map((key) => put(key, OPENING_BALANCE));
    await postLong('south', 'txn', { success });
  }
  await until('all members of etcd have the accounts', () => etcd.isConverged(), signal);

  return {
    name: 'etcd',
    pids: etcd.servers.map(({ pid }) => pid),
    pay: async (side, batch) => {
      const accounts = [...new Set(batch.flatMap(({ from, to }) => [from, to]))];
      const reads = { success: accounts.map((key) => ({ request_range: { key: base64(key) } })) };
      const send =
        batch.length > 1
          ? (body: object) => postLong(side, 'txn', body)
          : (body: object) => transact(side, body);
      for (;;) {
        const read = (await send(reads).catch(() => null)) as {
          readonly responses: readonly { readonly response_range: Range }[];
        } | null;
        // Without a quorum the read times out. Nothing was written.
        if (read === null) return batch.map(() => false);
        const held = read.responses.flatMap(({ response_range: range }) => range.kvs);
        const balances = new Map(held.map(({ key, value }) => [atob(key), Number(atob(value))]));
        const settled = batch.map(({ from, to, amount }) => {
          const left = (balances.get(from) ?? 0) - amount;
          return left >= 0 && balances.set(from, left).set(to, (balances.get(to) ?? 0) + amount).size > 0;
        });
        const written = (await send({
          compare: [
            ...held.map(({ key, mod_revision }) => ({ key, target: 'MOD', mod_revision })),
            ...batch.map(({ id }) => ({ key: base64(id), target: 'CREATE', create_revision: 0 })),
          ],
          success: [
            ...Array.from(balances, ([key, value]) => put(key, value)),
            ...batch.map(({ id, ...rest }) => put(id, rest)),
          ],
        })) as { readonly succeeded?: true };
        if (written.succeeded === true) return settled;
      }
    },
    balances: async (side) => {
      const accounts = { key: base64('a'), range_end: base64('b'), serializable: true };
      const { kvs } = (await postLong(side, 'range', accounts)) as Range;
      return new Map(kvs.map(({ key, value }) => [atob(key), Number(atob(value))]));
    },
    isCut: async () => {
      const statuses = await etcd.statuses();
      const south = statuses.findIndex(
        (one, i) => sideOf(i) === 'south' && one.leader === one.header.member_id,
      );
      const leaders = { north: undefined, south: statuses[south]?.leader };
      if (south < 0 || statuses.some((one, i) => one.leader !== leaders[sideOf(i)])) return false;
      members = { north: 0, south };
      return true;
    },
  };
}

function put(key: string, value: unknown): object {
  return { request_put: { key: base64(key), value: base64(JSON.stringify(value)) } };
}
