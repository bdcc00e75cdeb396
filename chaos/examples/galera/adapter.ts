/** Keys as rows of one table. Each statement is a transaction of its own. */
import type { Adapter, AdapterCall } from 'aethel-chaos';
import { createPool } from 'mysql2/promise';
import type { Pool, RowDataPacket } from 'mysql2/promise';

/** By address and port. */
const pools = new Map<string, Pool>();

export const adapter = {
  read: async (call) => (await query(call, 'SELECT v FROM lab WHERE k = ?', [call.key]))[0]?.['v'] ?? null,
  // No error counts as a refusal: a node that loses its majority also fails writes that the others commit.
  write: async (call, value) => {
    await query(call, 'INSERT INTO lab VALUES (?, ?) ON DUPLICATE KEY UPDATE v = VALUE(v)', [
      call.key,
      value,
    ]);
    return true;
  },
  list: async (call) => (await query(call, 'SELECT k FROM lab', [])).map((row) => String(row['k'])),
} satisfies Adapter;

/** Closes the connection if the lab stops waiting for the statement. */
async function query({ node, signal }: AdapterCall, sql: string, values: string[]): Promise<RowDataPacket[]> {
  const connection = await poolOf(node.endpoint()).getConnection();
  const close = (): void => connection.destroy();
  signal.addEventListener('abort', close);
  try {
    signal.throwIfAborted();
    return (await connection.query<RowDataPacket[]>(sql, values))[0];
  } finally {
    signal.removeEventListener('abort', close);
    connection.release();
  }
}

function poolOf({ host, port }: { readonly host: string; readonly port: number }): Pool {
  const options = { host, port, user: 'lab', database: 'lab', connectionLimit: 50, connectTimeout: 3_000 };
  const pool = pools.get(`${host}:${port}`) ?? createPool(options);
  pools.set(`${host}:${port}`, pool);
  return pool;
}
