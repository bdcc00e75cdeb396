const Redis = require('ioredis');
const { log, serve } = require('./serve.cjs');

const redis = new Redis(5000, 'server').on('error', log);
serve(async (id) => {
  await redis.set(id, '1');
  await redis.get(id);
});
