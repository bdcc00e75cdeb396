const { randomUUID } = require('node:crypto');

const LINE_BYTES = 200;
const LINES_PER_MS = Number(process.env.LOG_MB_PER_MINUTE) * (1e6 / 60_000 / LINE_BYTES);
const startId = randomUUID();
let lineCount = 0;
setInterval(() => {
  let text = '';
  for (; lineCount < performance.now() * LINES_PER_MS; lineCount += 1)
    text += `${`debug ${startId}/${lineCount} `.padEnd(LINE_BYTES - 1, 'x')}\n`;
  process.stdout.write(text);
}, 100);

// Each path is a fault point. With the slow workload, the sweep has more trials than time.
const PATHS = 'abcdefghijklmnopqrst'.split('').map((letter) => `/part-${letter}`);
async function respond(response) {
  const signal = AbortSignal.timeout(2_000);
  const calls = PATHS.map((path) => fetch(`http://backend:5000${path}`, { signal }));
  const results = await Promise.allSettled(calls);
  response.writeHead(results.every(({ value }) => value?.ok) ? 200 : 503).end();
}
require('node:http')
  .createServer((_, response) => {
    void respond(response);
  })
  .listen(8080);
