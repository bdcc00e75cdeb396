// The payment provider: one charge per idempotency key. (The bug is in app.cjs.)
const { database, serve } = require('/common/lib.cjs');

const db = database();

serve(9000, {
  'POST /charges': async ({ id: key, query }) => {
    await db.query('INSERT INTO charges VALUES ($1, $2) ON CONFLICT DO NOTHING', [key, query.get('order')]);
    return { charged: true };
  },
  'GET /charges': async () => (await db.query('SELECT order_id FROM charges')).rows.map((r) => r.order_id),
});
