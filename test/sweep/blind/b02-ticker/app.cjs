// https://github.com/bartbutenaers/node-red-contrib-sse-client/issues/4
// The event-stream client never notices a half-open connection, so it gets no more events, for good.
const http = require('node:http');
const { BUG, log, serve, sleep } = require('/common/lib.cjs');

let latest = { at: -Infinity };

// Resolves when the subscription has ended, for whatever reason.
function subscribe() {
  return new Promise((resolve) => {
    const req = http.get('http://hub:9000/events', { agent: false });
    const end = (reason) => {
      log(reason);
      clearTimeout(watchdog);
      req.destroy();
      resolve();
    };
    const watchdog = setTimeout(end, 3000, 'the hub is silent');
    req.on('error', end).on('response', (res) => {
      res.on('error', end).on('close', () => end('stream closed'));
      if (res.statusCode !== 200) return end(`status ${res.statusCode}`);
      if (BUG) clearTimeout(watchdog);
      let rest = '';
      res.setEncoding('utf8').on('data', (text) => {
        const events = (rest + text).split('\n\n');
        rest = events.pop();
        for (const event of events) {
          const match = /^data: (\d+)$/.exec(event);
          if (!match) continue;
          latest = { price: Number(match[1]), at: performance.now() };
          if (!BUG) watchdog.refresh();
        }
      });
    });
  });
}

void (async () => {
  for (; ; await sleep(300)) await subscribe();
})();

serve(8080, {
  'GET /prices': ({ id }) => {
    if (performance.now() - latest.at > 3000) throw new Error('no current price');
    return { id, price: latest.price };
  },
});
