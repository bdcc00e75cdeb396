// https://github.com/medplum/medplum/pull/8987
// When ROLLBACK fails on a dead connection, the client is never released, and the pool runs dry.
const { BUG, database, serve, sleep } = require('/common/lib.cjs');

const db = database(5);

async function transaction(work) {
  const client = await db.connect();
  try {
    await client.query('BEGIN');
    await work(client);
    await client.query('COMMIT');
  } catch (error) {
    if (BUG) await client.query('ROLLBACK');
    client.release(error); // closes the connection, which also ends its transaction
    throw error;
  }
  client.release();
}

const calculateTotal = (id) => sleep(120, id.length * 100);

serve(8080, {
  'POST /orders': async ({ id }) => {
    await transaction(async (client) => {
      await client.query('INSERT INTO orders (id) VALUES ($1) ON CONFLICT DO NOTHING', [id]);
      await client.query('UPDATE orders SET total = $2 WHERE id = $1', [id, await calculateTotal(id)]);
    });
    return { id };
  },
  'GET /orders': async () => (await db.query('SELECT id FROM orders')).rows.map((row) => row.id),
});
