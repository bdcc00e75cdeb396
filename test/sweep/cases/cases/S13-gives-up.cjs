// https://github.com/dadi/api/issues/327: the client tries to connect 30 times, a second apart, and then never again.
exports.server = 'redis';
exports.app = ({ bug, redis }) => {
  const cache = redis({ retryStrategy: (times) => (bug && times > 30 ? null : 1000) });
  return { use: (id) => cache.incr(id) };
};
