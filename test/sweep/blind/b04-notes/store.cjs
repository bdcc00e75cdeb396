// https://github.com/elizaOS/eliza/issues/11222
// The store judges its lock file by pid alone, so in a container it cannot start after an unclean stop.
const fs = require('node:fs');
const { BUG, log, serve, sleep } = require('/common/lib.cjs');

const LOCK = '/data/store.lock';
const NOTES = '/data/notes';

function read(path) {
  try {
    return fs.readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

// Unlike a pid, this is never the same for two processes. Undefined if there is no such process.
function identity(pid) {
  const startTime = read(`/proc/${pid}/stat`).split(') ').pop().split(' ')[19];
  return startTime && `${read('/proc/sys/kernel/random/boot_id').trim()}/${startTime}`;
}

function locked() {
  const [pid, owner] = read(LOCK).split(' ');
  const current = /^\d+$/.test(pid) && identity(pid);
  if (!current) return false;
  return BUG ? true : current === owner && Number(pid) !== process.pid;
}

async function sync(path, flags) {
  const file = await fs.promises.open(path, flags);
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

async function main() {
  if (locked()) {
    log('the data directory is in use by another process');
    process.exit(1);
  }
  for (; ; await sleep(500)) {
    try {
      fs.writeFileSync(LOCK, `${process.pid} ${identity(process.pid)}`);
      fs.mkdirSync(NOTES, { recursive: true });
      await sync('/data', 'r');
      break;
    } catch (error) {
      log(error);
    }
  }
  process.on('SIGTERM', () => fs.rm(LOCK, () => process.exit(0)));
  serve(9000, {
    'POST /notes': async ({ id }) => {
      await sync(`${NOTES}/n${encodeURIComponent(id)}`, 'a');
      await sync(NOTES, 'r');
      return { id };
    },
    'GET /notes': async () => (await fs.promises.readdir(NOTES)).map((n) => decodeURIComponent(n.slice(1))),
  });
}

void main();
