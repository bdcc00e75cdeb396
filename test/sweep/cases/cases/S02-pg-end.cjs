// https://github.com/brianc/node-postgres/issues/2716: end() never returns if the connection has closed before.
// It needs some other work between the last query and end().
exports.server = 'postgres';
exports.app = ({ bug, lib, log, sleep }) => ({
  use: async () => {
    const client = new (lib(bug ? 'pg@8.9.0' : 'pg@8.10.0').Client)({ connectionTimeoutMillis: 5000 }).on(
      'error',
      log,
    );
    await client.connect();
    try {
      await client.query('select now()');
      await sleep(50);
    } finally {
      await client.end();
    }
  },
});
