// https://github.com/porsager/postgres/issues/1089: a query has no time limit, so it hangs on a half-open connection.
// VARIANT: the twin's limit in ms.
exports.server = 'postgres';
exports.app = ({ bug, pool }) => {
  const db = pool({ query_timeout: bug ? 0 : Number(process.env.VARIANT || 5000) });
  return { use: () => db.query('select current_date') };
};
