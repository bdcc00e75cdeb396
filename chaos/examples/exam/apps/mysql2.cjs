const { createPool } = require('mysql2/promise');
const { serve } = require('./serve.cjs');

const pool = createPool({ host: 'server', port: 5000, user: 'exam', database: 'exam', connectTimeout: 2000 });
serve(async (id) => {
  await pool.query('create table if not exists items (id text)');
  await pool.query('insert into items values (?)', [id]);
  await pool.query('select count(*) from items');
});
