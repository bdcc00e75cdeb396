/**
 * An example adapter, which lets the chaos lab use a MariaDB Galera Cluster as a key-value store. The lab loads it
 * through ./target.yml. Each key is a row of the table `lab`, and each statement is a separate transaction.
 */
import type { Adapter, AdapterCall } from 'aethel-chaos';
import { createPool } from 'mysql2/promise';
import type { Pool, RowDataPacket } from 'mysql2/promise';

/** The connection pool of each node, by `host:port`. */
const pools = new Map<string, Pool>();

export const adapter = {
  read: async (call) => {
    const [row] = await query(call, 'SELECT v FROM lab WHERE k = ?', [call.key]);
    return row?.['v'] ?? null;
  },

  // This never returns false, which would mean that the write certainly had no effect. A Galera node can report an
  // error for a write that the other nodes commit. So every error is thrown, and the lab records an unknown outcome.
  write: async (call, value) => {
    const sql = 'INSERT INTO lab VALUES (?, ?) ON DUPLICATE KEY UPDATE v = VALUE(v)';
    await query(call, sql, [call.key, value]);
    return true;
  },

  list: async (call) => {
    const rows = await query(call, 'SELECT k FROM lab', []);
    return rows.map((row) => String(row['k']));
  },
} satisfies Adapter;

/** Runs a statement on the node of this call. Closes the connection if the lab stops waiting for the result. */
async function query({ node, signal }: AdapterCall, sql: string, values: string[]): Promise<RowDataPacket[]> {
  const connection = await getOrCreatePool(node.endpoint()).getConnection();
  const closeConnection = (): void => connection.destroy();
  signal.addEventListener('abort', closeConnection);

  try {
    signal.throwIfAborted();
    const [rows] = await connection.query<RowDataPacket[]>(sql, values);
    return rows;
  } finally {
    signal.removeEventListener('abort', closeConnection);
    connection.release();
  }
}

function getOrCreatePool({ host, port }: { readonly host: string; readonly port: number }): Pool {
  const address = `${host}:${port}`;
  const existingPool = pools.get(address);
  if (existingPool !== undefined) return existingPool;

  const pool = createPool({
    host,
    port,
    user: 'lab',
    database: 'lab',
    connectionLimit: 50,
    connectTimeout: 3_000,
  });
  pools.set(address, pool);
  return pool;
}
