// https://github.com/resque/resque/issues/93: the worker removes a job from the queue before it has done it.
exports.server = 'redis with a log';
exports.hasItems = true;
exports.app = ({ bug, redis, loop, sleep }) => {
  const queue = redis();
  const worker = redis();
  void loop(30, async () => {
    const ids = await (bug ? worker.spop('waiting', 50) : worker.srandmember('waiting', 50));
    if (ids.length === 0) return;
    await sleep(200);
    await Promise.all(ids.map((id) => (bug ? worker.sadd('done', id) : worker.smove('waiting', 'done', id))));
  });
  return { use: (id) => queue.sadd('waiting', id), list: () => queue.smembers('done') };
};
