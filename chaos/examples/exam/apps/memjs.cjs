const memjs = require('memjs');
const { serve } = require('./serve.cjs');

const cache = memjs.Client.create('server:5000');
serve(async (id) => {
  await cache.set(id, '1', { expires: 600 });
  await cache.get(id);
});
