// https://github.com/brianc/node-postgres/issues/154: after an error of SQL, such as a deadlock, the connection goes
// back to the pool inside its aborted transaction.
exports.server = 'postgres';
exports.app = async ({ bug, pool, retry }) => {
  const db = pool();
  await retry(() => db.query('create table if not exists stock as select 1 as amount'));
  return {
    use: async () => {
      const client = await db.connect();
      try {
        await client.query('begin; select amount from stock');
        await client.query('commit');
        client.release();
      } catch (error) {
        client.release(!bug);
        throw error;
      }
    },
  };
};
