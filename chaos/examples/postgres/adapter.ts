/**
 * An example adapter, which lets the chaos lab use PostgreSQL as a key-value store and as a bank with accounts. The lab
 * loads it through ./target.yml. Each key is a row of the table `lab`, each account is a row of the table `accounts`,
 * and each statement is a separate transaction.
 *
 * A method returns false if the server has refused the change, which then certainly had no effect. If a method throws,
 * the lab records the outcome as unknown.
 */
import type { Adapter, AdapterCall } from 'aethel-chaos';
import { DatabaseError, Pool } from 'pg';

/** The SQLSTATE codes for a write on a read-only standby (25006), and for a server that is still starting (57P03). */
const REFUSAL_CODES: ReadonlySet<string | undefined> = new Set(['25006', '57P03']);

const ADD_TO_EXISTING_BALANCE =
  'ON CONFLICT (key) DO UPDATE SET balance = accounts.balance + excluded.balance';

/** The connection pool of each node, by `host:port`. The pools need no clean-up, because idle connections time out. */
const pools = new Map<string, Pool>();

export const adapter = {
  read: async (call) => {
    const { rows } = await query(call, 'SELECT value FROM lab WHERE key = $1', [call.key]);
    return rows[0]?.value ?? null;
  },

  write: async (call, value) => {
    const sql = 'INSERT INTO lab VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = $2';
    const changedRowCount = await executeWrite(call, sql, [call.key, value]);
    return changedRowCount !== null && changedRowCount > 0;
  },

  /** Compare-and-set: writes the new value only if the key has the expected value. */
  cas: async (call, expectedValue, newValue) => {
    const sql = 'UPDATE lab SET value = $3 WHERE key = $1 AND value = $2';
    const changedRowCount = await executeWrite(call, sql, [call.key, expectedValue, newValue]);
    if (changedRowCount === null) return false;
    return changedRowCount === 0 ? 'mismatch' : true;
  },

  list: async (call) => {
    const { rows } = await query(call, 'SELECT key AS value FROM lab', []);
    return rows.map((row) => row.value);
  },

  /** Moves one unit from one account to another. */
  transfer: async (call, fromAccount, toAccount) => {
    // The variables come from ./target.yml, and the user can override them.
    const isAtomic = call.variables['transactions'] === 'true';
    if (isAtomic) return addToBalances(call, '($1, -1), ($2, 1)', [fromAccount, toAccount]);

    // This version is deliberately wrong. It uses two transactions, to show that the lab detects a partial transfer.
    const isDebited = await addToBalances(call, '($1, -1)', [fromAccount]);
    if (!isDebited) return false;
    return addToBalances(call, '($1, 1)', [toAccount]);
  },

  balances: async (call) => {
    const { rows } = await query(call, 'SELECT key, balance AS value FROM accounts', []);
    return Object.fromEntries(rows.map(({ key, value }) => [key, Number(value)]));
  },
} satisfies Adapter;

/**
 * Adds amounts to accounts in one statement, and returns whether the server accepted it.
 *
 * @param rowsSql an SQL list of `(account, amount)` rows, with placeholders for the accounts
 */
async function addToBalances(call: AdapterCall, rowsSql: string, accounts: string[]): Promise<boolean> {
  const sql = `INSERT INTO accounts VALUES ${rowsSql} ${ADD_TO_EXISTING_BALANCE}`;
  const changedRowCount = await executeWrite(call, sql, accounts);
  return changedRowCount !== null && changedRowCount > 0;
}

/** Returns how many rows the statement has changed, or null if the server has refused the statement. */
async function executeWrite(call: AdapterCall, sql: string, values: string[]): Promise<number | null> {
  try {
    const result = await query(call, sql, values);
    return result.rowCount ?? 0;
  } catch (error) {
    if (error instanceof DatabaseError && REFUSAL_CODES.has(error.code)) return null;
    throw error;
  }
}

/** Runs a statement on the node of this call. Closes the connection if the lab stops waiting for the result. */
async function query({ node, signal }: AdapterCall, sql: string, values: string[]) {
  const client = await getOrCreatePool(node.endpoint()).connect();

  const cancellation = Promise.withResolvers<never>();
  signal.addEventListener('abort', () => cancellation.reject(signal.reason));
  // The signal may be aborted after this function has returned. This handler prevents an unhandled rejection in that
  // case.
  cancellation.promise.catch(() => undefined);

  let hasStatementEnded = false;
  try {
    signal.throwIfAborted();
    const result = client.query<{ key: string; value: string }>(sql, values).finally(() => {
      hasStatementEnded = true;
    });
    return await Promise.race([result, cancellation.promise]);
  } finally {
    // A connection whose statement is still running cannot be used again.
    const shouldCloseConnection = !hasStatementEnded;
    client.release(shouldCloseConnection);
  }
}

function getOrCreatePool({ host, port }: { readonly host: string; readonly port: number }): Pool {
  const address = `${host}:${port}`;
  const existingPool = pools.get(address);
  if (existingPool !== undefined) return existingPool;

  const pool = new Pool({
    host,
    port,
    user: 'lab',
    database: 'postgres',
    allowExitOnIdle: true,
    connectionTimeoutMillis: 1_000,
    idleTimeoutMillis: 2_000,
  });

  // The lab kills servers, so a connection can break at any moment. An unhandled error event would crash the process.
  // The events can be ignored, because any statement on the broken connection fails as well.
  const ignoreError = (): void => undefined;
  pool.on('error', ignoreError);
  pool.on('connect', (client) => client.on('error', ignoreError));

  pools.set(address, pool);
  return pool;
}
