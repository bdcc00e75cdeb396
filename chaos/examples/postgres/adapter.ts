/** Keys as rows of one table. Each statement is a transaction of its own. */
import type { Adapter, AdapterCall } from 'aethel-chaos';
import { DatabaseError, Pool } from 'pg';

/** SQLSTATE of a write on a standby, and of a server that is starting. */
const REFUSALS: ReadonlySet<string | undefined> = new Set(['25006', '57P03']);

const ADDED = 'ON CONFLICT (key) DO UPDATE SET balance = accounts.balance + excluded.balance';

/** By address and port. Idle connections close by themselves. */
const pools = new Map<string, Pool>();

export const adapter = {
  read: async (call) => {
    const { rows } = await query(call, 'SELECT value FROM lab WHERE key = $1', [call.key]);
    return rows[0]?.value ?? null;
  },
  write: async (call, value) =>
    (await change(call, 'INSERT INTO lab VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = $2', [
      call.key,
      value,
    ])) > 0,
  cas: async (call, from, value) => {
    const rows = await change(call, 'UPDATE lab SET value = $3 WHERE key = $1 AND value = $2', [
      call.key,
      from,
      value,
    ]);
    return rows === 0 ? 'mismatch' : rows > 0;
  },
  list: async (call) =>
    (await query(call, 'SELECT key AS value FROM lab', [])).rows.map(({ value }) => value),
  transfer: async (call, from, to) => {
    const add = async (rows: string, values: string[]): Promise<boolean> =>
      (await change(call, `INSERT INTO accounts VALUES ${rows} ${ADDED}`, values)) > 0;
    if (call.variables['transactions'] === 'true') return add('($1, -1), ($2, 1)', [from, to]);
    return (await add('($1, -1)', [from])) && add('($1, 1)', [to]);
  },
  balances: async (call) => {
    const { rows } = await query(call, 'SELECT key, balance AS value FROM accounts', []);
    return Object.fromEntries(rows.map(({ key, value }) => [key, Number(value)]));
  },
} satisfies Adapter;

/** @returns how many rows it changed; -1: the server refused */
async function change(call: AdapterCall, text: string, values: string[]): Promise<number> {
  try {
    return (await query(call, text, values)).rowCount ?? 0;
  } catch (error) {
    if (error instanceof DatabaseError && REFUSALS.has(error.code)) return -1;
    throw error;
  }
}

/** Closes the connection if the lab stops waiting for the statement. */
async function query({ node, signal }: AdapterCall, text: string, values: string[]) {
  const client = await poolOf(node.endpoint()).connect();
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  aborted.catch(() => undefined);
  signal.addEventListener('abort', () => reject(signal.reason));
  let isUsable = false;
  try {
    signal.throwIfAborted();
    const answered = client
      .query<{ key: string; value: string }>(text, values)
      .finally(() => (isUsable = true));
    return await Promise.race([answered, aborted]);
  } finally {
    client.release(!isUsable);
  }
}

function poolOf({ host, port }: { readonly host: string; readonly port: number }): Pool {
  const known = pools.get(`${host}:${port}`);
  if (known !== undefined) return known;
  const times = { connectionTimeoutMillis: 1_000, idleTimeoutMillis: 2_000 };
  const pool = new Pool({ host, port, user: 'lab', database: 'postgres', allowExitOnIdle: true, ...times });
  // A killed server ends connections at any moment. The statement on them fails, and that is enough.
  pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined));
  pools.set(`${host}:${port}`, pool);
  return pool;
}
