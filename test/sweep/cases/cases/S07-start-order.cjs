// https://github.com/ShokoAnime/ShokoServer/issues/790: the database is late at the start; the app stays up, and
// broken.
exports.server = 'postgres';
exports.app = async ({ bug, pool, log, retry }) => {
  const db = pool();
  const load = async () => (await db.query('show timezone')).rows[0];
  const settings = await (bug ? load().catch(log) : retry(load));
  return { use: () => db.query('select timezone($1, now())', [settings.TimeZone]) };
};
