const { createPool } = require('mariadb');
const { serve } = require('./serve.cjs');

const pool = createPool({ host: 'server', port: 5000, user: 'exam', database: 'exam', acquireTimeout: 2000 });
serve(async (id) => {
  await pool.query('create table if not exists items (id text)');
  await pool.query('insert into items values (?)', [id]);
  await pool.query('select count(*) from items');
});
