// https://github.com/scttnlsn/monq/issues/33
// Jobs that a worker had claimed when it crashed stay claimed for ever.
const { BUG, database, log, sleep } = require('/common/lib.cjs');

const db = database(2);

// abs(): a step of the clock, in either direction, must not prolong a claim.
const ABANDONED = "state = 'running' AND abs(extract(epoch FROM now() - claimed)) > 4";
const CLAIM = `
  UPDATE jobs SET state = 'running', claimed = now() WHERE id IN (
    SELECT id FROM jobs WHERE state = 'queued' ${BUG ? '' : `OR (${ABANDONED})`}
    LIMIT 200 FOR UPDATE SKIP LOCKED)
  RETURNING id`;
// Atomic and idempotent: however often a job is rendered, its result is stored once.
const FINISH = `
  WITH done AS (UPDATE jobs SET state = 'done' WHERE id = ANY($1) AND state <> 'done' RETURNING id)
  INSERT INTO results SELECT id FROM done`;

const render = () => sleep(100);
let stopping = false;
process.on('SIGTERM', () => {
  stopping = true;
});

async function work() {
  const ids = (await db.query(CLAIM)).rows.map((row) => row.id);
  if (!ids.length) return;
  await Promise.all(ids.map(render));
  while (!(await db.query(FINISH, [ids]).catch(log))) await sleep(300);
}

void (async () => {
  for (; !stopping; await sleep(100)) await work().catch(log);
  process.exit(0);
})();
