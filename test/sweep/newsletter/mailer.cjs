// Forwards each request to the store. A letter succeeds only if the store's notifications still arrive.
const fs = require('node:fs');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');

const { BUG } = process.env;
const send = (path) =>
  fetch(`http://store:5000${path}`, { method: 'POST', signal: AbortSignal.timeout(2_000) });
let notificationCount = 0;

/** With the bug `torn-settings`, a kill during the write leaves an empty file, which stops every later start. */
function loadSettings() {
  if (!fs.existsSync('/data/settings')) {
    const file = BUG === 'torn-settings' ? '/data/settings' : '/data/draft';
    fs.writeFileSync(file, '{}');
    if (file !== '/data/settings') fs.renameSync(file, '/data/settings');
  }
  JSON.parse(fs.readFileSync('/data/settings', 'utf8'));
}

/** Any error ends the process. With the bug `migration`, an existing schema counts as an error too. */
async function migrate() {
  if (fs.existsSync('/data/migrated')) return;

  const { status } = await send('/schema');
  const isDone = status === 200 || (status === 409 && BUG !== 'migration');
  if (!isDone) throw new Error(`the migration failed with status ${status}`);
  fs.mkdirSync('/data/migrated');
}

/** The mailer never writes to this connection, so only the kernel's keep-alive can notice that it is dead. */
function subscribe() {
  const request = http.get('http://store:5000/subscribe', { agent: false }, (response) => {
    response.on('error', () => {});
    response.on('data', () => {
      notificationCount += 1;
    });
  });
  request.on('socket', (socket) => socket.setKeepAlive(BUG !== 'no-keep-alive', 1_000));
  request.on('error', () => {}).on('close', () => setTimeout(subscribe, 200));
}

async function forward(path) {
  const countBefore = notificationCount;
  const { status } = await send(path);
  if (status !== 200 || !path.startsWith('/letters/')) return status;

  for (let attempt = 0; attempt < 100 && notificationCount === countBefore; attempt += 1) await sleep(10);
  return notificationCount === countBefore ? 504 : 200;
}

async function start() {
  loadSettings();
  // A real application loads its modules for longer than this.
  await sleep(500);
  await migrate();
  subscribe();

  http
    .createServer(({ url }, response) => {
      void forward(url)
        .catch(() => 503)
        .then((status) => response.writeHead(status).end());
    })
    .listen(8080);
}

void start();
