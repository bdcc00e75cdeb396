const { setTimeout: sleep } = require('node:timers/promises');
const { Queue } = require('bullmq');
const express = require('express');
const Redis = require('ioredis');
const { bug, log, pool, redis } = require('./shared.cjs');

const failFast = { ...redis, enableOfflineQueue: false, commandTimeout: 200 };
const cache = new Redis(bug('cache-hang') ? redis : failFast).on('error', log('cache'));
// BullMQ asks for the version only once. If that times out, the queue never works.
const queue = new Queue('ship', { connection: failFast, skipVersionCheck: true }).on('error', log('queue'));
const enqueue = (id) =>
  queue.add('ship', { id }, { jobId: `o${id}`, removeOnComplete: true, removeOnFail: true });

async function query(text, values) {
  const client = await pool.connect();
  try {
    const { rows } = await client.query(text, values);
    client.release();
    return rows;
  } catch (error) {
    if (!bug('leak')) client.release(error);
    throw error;
  }
}

const app = express().use(express.json());
app.get('/', (_, response) => response.send('shop'));
app.get('/health', (_, response) => response.send('ok'));
app.get('/report', (_, response) => sleep(4000).then(() => response.send('done')));
app.get('/products', async (_, response) => {
  const hit = await cache.get('products').catch(log('cache'));
  if (hit) return response.type('json').send(hit);
  const rows = await query(`select 'tea' as name`);
  cache.set('products', JSON.stringify(rows), 'PX', 500).catch(log('cache'));
  response.json(rows);
});
app.post('/orders', async ({ body: { ref, customer, item } }, response) => {
  const insert = () =>
    query(
      'insert into orders (ref, customer, item) values ($1, $2, $3) on conflict do nothing returning id',
      [ref, customer, item],
    );
  const [row] = await insert().catch(insert); // one retry, which only the unique index makes safe
  if (row) await enqueue(row.id).catch(log('enqueue'));
  response.status(201).json({ ref });
});
app.get('/orders', async ({ query: { ref, customer } }, response) => {
  const filter = '($1::text is null or ref = $1) and ($2::text is null or customer = $2)';
  response.json(
    await query(`select ref, item, shipped from orders where ${filter} order by id desc`, [ref, customer]),
  );
});
app.use((error, request, response, _next) => {
  log(`${request.method} ${request.path}`)(error);
  response.status(503).json({ error: error.message });
});

/** The table is the outbox: what is not shipped in time is queued again. */
async function sweep() {
  const { rows } = await pool.query(`select id from orders where not shipped and at < now() - interval '1s'`);
  for (const { id } of rows) await enqueue(id);
}

void (async () => {
  const schema = `create table if not exists orders (id serial, ref text ${bug('double') ? '' : 'unique'},
    customer text, item text, shipped bool default false, at timestamptz default now())`;
  for (let i = 0; i < 200 && !(await pool.query(schema).catch(log('schema'))); i++) await sleep(300);
  if (!bug('dual-write'))
    setInterval(() => {
      void sweep().catch(log('sweep'));
    }, 1000);
  const server = app.listen(3000);
  if (bug('no-drain')) return;
  process.on('SIGTERM', () => {
    server.close(() => process.exit(0));
    setInterval(() => server.closeIdleConnections(), 50);
  });
})();
