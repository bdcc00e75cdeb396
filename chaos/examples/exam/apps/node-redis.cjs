const { createClient } = require('redis');
const { log, serve } = require('./serve.cjs');

const redis = createClient({ url: 'redis://server:5000' }).on('error', log);
void redis.connect().then(() =>
  serve(async (id) => {
    await redis.set(id, '1');
    await redis.get(id);
  }),
);
