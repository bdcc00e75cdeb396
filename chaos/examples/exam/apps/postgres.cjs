// Version 4 is an ES module.
const postgres = require('postgres').default ?? require('postgres');
const { serve } = require('./serve.cjs');

const sql = postgres('postgres://exam@server:5000/postgres', { onnotice: () => {} });
serve(async (id) => {
  await sql`create table if not exists items (id text)`;
  await sql.begin(async (transaction) => {
    await transaction`insert into items values (${id})`;
    await transaction`select count(*) from items`;
  });
});
