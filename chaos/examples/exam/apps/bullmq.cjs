const events = require('node:events');
const { Queue, Worker } = require('bullmq');
const { log, serve } = require('./serve.cjs');

const connection = { host: 'server', port: 5000 };
const done = new events.EventEmitter().setMaxListeners(0);
const queue = new Queue('jobs', { connection }).on('error', log);
new Worker('jobs', async ({ name }) => done.emit(name), { connection, drainDelay: 1 }).on('error', log);
serve((id) =>
  Promise.all([events.once(done, id, { signal: AbortSignal.timeout(2_000) }), queue.add(id, {})]),
);
