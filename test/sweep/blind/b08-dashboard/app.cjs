// https://github.com/homarr-labs/homarr/pull/6441 (review thread on packages/db/proxy-reader.ts)
// A lazy initialisation keeps its rejected promise, so one failure at first use lasts until a restart.
const { BUG, database, serve } = require('/common/lib.cjs');

const db = database();
let settings;

async function loadSettings() {
  const { rows } = await db.query('SELECT name, value FROM settings');
  return Object.fromEntries(rows.map((row) => [row.name, row.value]));
}

function getSettings() {
  settings ??= loadSettings().catch((error) => {
    if (!BUG) settings = undefined;
    throw error;
  });
  return settings;
}

serve(8080, {
  'GET /boards': async ({ id }) => {
    const { title, locale } = await getSettings();
    const { rows } = await db.query('SELECT name FROM tiles');
    return { id, title, locale, tiles: rows };
  },
});
