// https://github.com/scttnlsn/monq/issues/33
// Jobs that a worker had claimed when it crashed stay claimed for ever (see worker.cjs).
const { database, serve } = require('/common/lib.cjs');

const db = database();

serve(8080, {
  'POST /reports': async ({ id }) => {
    await db.query('INSERT INTO jobs (id) VALUES ($1) ON CONFLICT DO NOTHING', [id]);
    return { id };
  },
  'GET /reports': async () =>
    (
      await db.query(`
    SELECT id, count(results.id)::int AS processed FROM jobs LEFT JOIN results USING (id) GROUP BY id
  `)
    ).rows,
});
