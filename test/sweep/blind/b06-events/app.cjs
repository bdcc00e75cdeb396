// https://github.com/kamu-data/kamu-cli/issues/1398
// The outbox relay remembers the last sequence number, so it skips a message that commits late.
const { BUG, database, log, serve, sleep } = require('/common/lib.cjs');

const db = database(8);

// Either statement delivers and records its progress atomically, and is safe in many replicas at once.
const RELAY = BUG
  ? `
  WITH last AS (SELECT position FROM relay FOR UPDATE),
  batch AS (
    SELECT seq, id FROM outbox
    WHERE seq > (SELECT position FROM last) AND seq <= (
      SELECT max(seq) FROM outbox WHERE created < now() - interval '2 seconds')
    ORDER BY seq LIMIT 500),
  progress AS (UPDATE relay SET position = (SELECT max(seq) FROM batch) WHERE EXISTS (SELECT FROM batch))
  INSERT INTO results SELECT id FROM batch`
  : `
  WITH batch AS (SELECT seq FROM outbox WHERE NOT sent ORDER BY seq LIMIT 500 FOR UPDATE SKIP LOCKED),
  progress AS (UPDATE outbox SET sent = true WHERE seq IN (SELECT seq FROM batch) AND NOT sent RETURNING id)
  INSERT INTO results SELECT id FROM progress`;

void (async () => {
  for (; ; await sleep(300)) await db.query(RELAY).catch(log);
})();

const applyBusinessRules = () => sleep(80);

serve(8080, {
  'POST /events': async ({ id }) => {
    const client = await db.connect();
    try {
      await client.query('BEGIN');
      await client.query('INSERT INTO outbox (id) VALUES ($1) ON CONFLICT DO NOTHING', [id]);
      await applyBusinessRules();
      await client.query('COMMIT');
    } catch (error) {
      client.release(error);
      throw error;
    }
    client.release();
    return { id };
  },
  'GET /events': async () =>
    (
      await db.query(`
    SELECT id, count(results.id)::int AS processed FROM outbox LEFT JOIN results USING (id) GROUP BY id
  `)
    ).rows,
});
