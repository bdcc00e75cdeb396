// https://github.com/redis/node-redis/issues/1418
// The retry strategy gives up after ten attempts, so after a longer outage the client stays closed.
const Redis = require('ioredis');
const { BUG, log, serve } = require('/common/lib.cjs');

const redis = new Redis({
  host: 'redis',
  connectTimeout: 2000,
  commandTimeout: 2000,
  socketTimeout: 2500,
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: false,
  maxRetriesPerRequest: 0,
  retryStrategy(attempt) {
    if (BUG && attempt > 10) return null;
    return Math.min(attempt * 200, 1500);
  },
}).on('error', log);

serve(8080, {
  // Sessions are disposable: a visitor without one gets a new one.
  'GET /visits': async ({ id }) => {
    await redis.set(`session:${id}`, 'active', 'EX', 60);
    return { session: id };
  },
});
