/**
 * Implements money transfers on etcd, as the baseline for the ledger benchmark.
 *
 * A batch of transfers takes two requests. The first request reads the balances of all accounts in the batch. The
 * second is a transaction that writes the new balances and the transfers' ids, provided that no balance has changed and
 * no id has been used before. If the transaction fails because of a conflict, both requests are repeated.
 *
 * The benchmark divides the servers (etcd's members) and the clients into two sides, north and south, and later
 * separates the sides with a network partition. The south has the majority of the members.
 */
import { getElementAt } from '../cluster/cluster-under-test.ts';
import { toBase64, type EtcdCluster } from '../cluster/etcd.ts';
import {
  ACCOUNTS,
  OPENING_BALANCE,
  getServerSide,
  waitForCondition,
  type Bank,
  type Side,
  type Transfer,
} from './bank.ts';

const PUTS_PER_TRANSACTION = 1_000;

/** An entry as etcd returns it. The key and the value are in base64, and the 64-bit revision is a string. */
interface KeyValue {
  readonly key: string;
  readonly value: string;
  readonly mod_revision: string;
}

interface RangeResponse {
  readonly kvs: readonly KeyValue[];
}

interface ReadTransactionResponse {
  readonly responses: readonly { readonly response_range: RangeResponse }[];
}

interface WriteTransactionResponse {
  /** This field is absent if a condition of the transaction was false. */
  readonly succeeded?: true;
}

/** Sends a transaction to etcd, and returns the parsed response. */
type TransactionSender = (transaction: object) => Promise<unknown>;

export interface EtcdBank extends Bank {
  /**
   * Returns whether the network partition between the two sides has taken effect, which means that the members in the
   * north have no leader and the members in the south agree on a leader among themselves. If so, the clients of each
   * side send all further requests to a member of their own side.
   */
  detectPartition(): Promise<boolean>;
}

/** Creates all accounts with their opening balance in a running etcd cluster. */
export async function openEtcdBank(etcd: EtcdCluster, signal: AbortSignal): Promise<EtcdBank> {
  // Until a partition, all clients send their requests to the leader, which gives etcd its best performance.
  const leaderIndex = await etcd.findLeader();
  let memberIndexBySide: Record<Side, number> = { north: leaderIndex, south: leaderIndex };

  const sendSmallTransaction = async (side: Side, transaction: object): Promise<unknown> => {
    const responseBody = await etcd.post(memberIndexBySide[side], '/v3/kv/txn', JSON.stringify(transaction));
    return JSON.parse(responseBody);
  };

  // `etcd.post` cannot read the chunked encoding of large responses, so this function uses `fetch`.
  const sendWithFetch = async (side: Side, endpoint: string, body: object): Promise<unknown> => {
    const url = `${getElementAt(etcd.urls, memberIndexBySide[side])}/v3/kv/${endpoint}`;
    const response = await fetch(url, { method: 'POST', body: JSON.stringify(body), signal });
    if (!response.ok)
      throw new Error(`etcd responded with HTTP ${response.status}: ${await response.text()}`);
    return response.json();
  };

  for (let firstIndex = 0; firstIndex < ACCOUNTS.length; firstIndex += PUTS_PER_TRANSACTION) {
    const accounts = ACCOUNTS.slice(firstIndex, firstIndex + PUTS_PER_TRANSACTION);
    const putOperations = accounts.map((account) => createPutOperation(account, OPENING_BALANCE));
    // Before the partition, both sides use the leader, so 'south' is an arbitrary choice. etcd performs the operations
    // in `success` if all conditions are true, and this transaction has no conditions.
    await sendWithFetch('south', 'txn', { success: putOperations });
  }
  await waitForCondition('all members of etcd have the accounts', () => etcd.isConverged(), signal);

  return {
    name: 'etcd',
    pids: etcd.servers.map(({ pid }) => pid),
    pay: (side, batch) => {
      const sendTransaction: TransactionSender = (transaction) =>
        batch.length > 1 ? sendWithFetch(side, 'txn', transaction) : sendSmallTransaction(side, transaction);
      return settleBatch(batch, sendTransaction);
    },
    fetchBalances: async (side) => {
      // The name of every account starts with "a", so this range contains all accounts. `serializable` lets a member
      // respond from its own copy, without a quorum.
      const rangeRequest = { key: toBase64('a'), range_end: toBase64('b'), serializable: true };
      const response = (await sendWithFetch(side, 'range', rangeRequest)) as RangeResponse;
      return decodeBalances(response.kvs);
    },
    detectPartition: async () => {
      const southLeaderIndex = await findPartitionLeader(etcd);
      if (southLeaderIndex === null) return false;

      // Member 0 is in the north.
      memberIndexBySide = { north: 0, south: southLeaderIndex };
      return true;
    },
  };
}

/** Performs a batch of transfers, repeating it after each conflict. Returns for each transfer whether it settled. */
async function settleBatch(
  batch: readonly Transfer[],
  sendTransaction: TransactionSender,
): Promise<readonly boolean[]> {
  const accounts = [...new Set(batch.flatMap(({ from, to }) => [from, to]))];
  // This transaction has no conditions, so etcd always performs the operations in `success`.
  const readTransaction = {
    success: accounts.map((account) => ({ request_range: { key: toBase64(account) } })),
  };

  for (;;) {
    const readResponse = (await sendTransaction(readTransaction).catch(
      () => null,
    )) as ReadTransactionResponse | null;
    // The read times out if the member has no quorum. Nothing has been written, so no transfer has settled.
    if (readResponse === null) return batch.map(() => false);

    const entries = readResponse.responses.flatMap((response) => response.response_range.kvs);
    const balances = decodeBalances(entries);
    const isSettledByIndex = batch.map((transfer) => applyTransfer(balances, transfer));

    const writeTransaction = createWriteTransaction(entries, balances, batch);
    const writeResponse = (await sendTransaction(writeTransaction)) as WriteTransactionResponse;
    if (writeResponse.succeeded === true) return isSettledByIndex;
  }
}

/** Updates the balances and returns true, or changes nothing and returns false if the payer has too little money. */
function applyTransfer(balances: Map<string, number>, { from, to, amount }: Transfer): boolean {
  const remainingBalance = (balances.get(from) ?? 0) - amount;
  const hasEnoughMoney = remainingBalance >= 0;
  if (hasEnoughMoney) {
    balances.set(from, remainingBalance);
    balances.set(to, (balances.get(to) ?? 0) + amount);
  }
  return hasEnoughMoney;
}

/** Creates the transaction that stores a batch, provided that the entries are unchanged and the ids are unused. */
function createWriteTransaction(
  entries: readonly KeyValue[],
  newBalances: ReadonlyMap<string, number>,
  batch: readonly Transfer[],
): object {
  // An entry is unchanged if its last modification has the same revision. A key that does not exist has the creation
  // revision 0.
  const unchangedConditions = entries.map(({ key, mod_revision }) => ({ key, target: 'MOD', mod_revision }));
  const unusedIdConditions = batch.map(({ id }) => ({
    key: toBase64(id),
    target: 'CREATE',
    create_revision: 0,
  }));

  const balanceWrites = Array.from(newBalances, ([account, balance]) => createPutOperation(account, balance));
  const transferWrites = batch.map(({ id, ...details }) => createPutOperation(id, details));

  return {
    compare: [...unchangedConditions, ...unusedIdConditions],
    success: [...balanceWrites, ...transferWrites],
  };
}

/** Returns the index of the leader in the south once the partition has taken effect, and null until then. */
async function findPartitionLeader(etcd: EtcdCluster): Promise<number | null> {
  const memberStatuses = await etcd.fetchStatuses();
  const southLeaderIndex = memberStatuses.findIndex(
    (status, memberIndex) =>
      getServerSide(memberIndex) === 'south' && status.leader === status.header.member_id,
  );
  if (southLeaderIndex < 0) return null;

  // A member without a leader omits the field `leader`.
  const expectedLeaderIdBySide = { north: undefined, south: memberStatuses[southLeaderIndex]?.leader };
  const areAllLeadersAsExpected = memberStatuses.every(
    (status, memberIndex) => status.leader === expectedLeaderIdBySide[getServerSide(memberIndex)],
  );
  return areAllLeadersAsExpected ? southLeaderIndex : null;
}

function decodeBalances(entries: readonly KeyValue[]): Map<string, number> {
  return new Map(entries.map(({ key, value }) => [atob(key), Number(atob(value))]));
}

function createPutOperation(key: string, value: unknown): object {
  return { request_put: { key: toBase64(key), value: toBase64(JSON.stringify(value)) } };
}
