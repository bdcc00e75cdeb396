import * as fc from 'fast-check';
import { parseSql } from './sql.ts';

it.each([
  ['insert into public."orders" (a) values ($1)', 'INSERT INTO orders', 'write', 'insert'],
  [
    "/* from x */ INSERT INTO t VALUES ('do update') ON CONFLICT DO NOTHING",
    'INSERT INTO t',
    'write',
    'insert',
  ],
  ['insert into t values (1) on conflict (a) do update set b = 2', 'INSERT INTO t', 'write', 'update'],
  ['with old as (select 1 from a for update) update only jobs set b = 1', 'UPDATE jobs', 'write', 'update'],
  ['update "a" set "b" = ("a"."b" - 1), c = 2 where d = d + 1', 'UPDATE a', 'write', 'increment'],
  ['update a set b = greatest(b, now() + $1)', 'UPDATE a', 'write', 'update'],
  ['update a set reviews_count = reviews_count + 1', 'UPDATE a', 'write', 'increment'],
  ['update a set b = coalesce(b, 0) + $1', 'UPDATE a', 'write', 'increment'],
  ['update a set b = c + 1, attempts = attempts + 1', 'UPDATE a', 'write', 'update'],
  ['with gone as (delete from jobs returning *) select * from gone', 'DELETE FROM jobs', 'write', 'remove'],
  ["with a as (select (replace(b, 'c', 'd')) from e) select * from a", 'SELECT FROM e', 'read', null],
  ['select extract(epoch from created), a is distinct from b from users', 'SELECT FROM users', 'read', null],
  [
    'select count(*) from (select 1 from jobs for update skip locked) x',
    'SELECT FROM jobs FOR UPDATE',
    'read',
    null,
  ],
  ['select pg_advisory_lock(17)', 'SELECT pg_advisory_lock()', 'read', null],
  ['create temp table if not exists import_20270105 (a int)', 'CREATE TABLE import_*', 'write', 'remove'],
  ['start transaction read only', 'BEGIN', 'begin', null],
  ['savepoint sp_17', 'SAVEPOINT', 'other', null],
])('names the PostgreSQL statement %s', (text, name, type, effect) => {
  expect(parseSql(text, 'postgresql')).toMatchObject([{ name, type, effect }]);
});

it.each([
  ['INSERT IGNORE INTO `wp_posts` VALUES ("a\\"; drop")', 'INSERT INTO wp_posts', 'insert'],
  ['insert t values (1) on duplicate key update a = 2 # ; select', 'INSERT INTO t', 'update'],
  ['replace into t values (1)', 'REPLACE INTO t', 'update'],
])('names the MySQL statement %s', (text, name, effect) => {
  expect(parseSql(text, 'mysql')).toMatchObject([{ name, effect }]);
});

it("gives an update the same form with and without the time of the row's change", () => {
  const forms = [
    'status = 1',
    'updated_on = $1, status = 1',
    'status = 1, "updatedAt" = $1',
    'paid_at = $1',
  ].map((assignments) => parseSql(`update a set ${assignments}`, 'postgresql')[0]?.form);

  expect(forms).toEqual(['status', 'status', 'status', 'paid_at']);
});

it('splits statements only at a semicolon outside literals and comments', () => {
  const statements = parseSql("begin; select ';', $x$ ; $x$, E'\\';' -- ;\n from a;; commit;", 'postgresql');

  expect(statements.map(({ name }) => name)).toEqual(['BEGIN', 'SELECT FROM a', 'COMMIT']);
});

it.each(['postgresql', 'mysql'] as const)(
  'puts no value into a name or an example, in %s',
  async (dialect) => {
    const quote = (value: string): string =>
      `'${(dialect === 'mysql' ? value.replaceAll('\\', '\\\\') : value).replaceAll("'", "''")}'`;

    await fc.assert(
      fc.property(fc.string(), fc.nat(), (value, number) => {
        const statements = parseSql(
          `update users set password = ${quote(value)} where id = ${number}`,
          dialect,
        );

        expect(statements).toMatchObject([{ name: 'UPDATE users' }]);
        expect([undefined, 'update users set password = ? where id = ?']).toContain(statements[0]?.example);
      }),
    );
  },
);

it('shows a change at the end of a long statement, but not another number of values', () => {
  const [first, longerList, otherCondition] = ['a in (1)', 'a in (1, 2)', 'b in (1)'].map(
    (condition) =>
      parseSql(`select ${'column, '.repeat(50)} id from t where ${condition}`, 'mysql')[0]?.example,
  );

  expect(longerList).toBe(first);
  expect(otherCondition).not.toBe(first);
});

it('shows a statement without its values', () => {
  expect(parseSql("select a\n from b where c = 'd' and e = $1", 'postgresql')).toMatchObject([
    { example: 'select a from b where c = ? and e = ?' },
  ]);
});

it.each([
  ['mysql', "UPDATE u --\tdon't log\nSET pw='hunter2'"],
  ['mysql', "UPDATE u SET dir='C:\\', pw='hunter2'"],
  ['postgresql', "SELECT 1 /* a /* b */ don't */, 'hunter2'"],
  ['postgresql', 'SET app.token = "hunter2"'],
  ['postgresql', 'SELECT $é$hunter2$é$'],
] as const)('reveals no value of the %s statement %j', (dialect, text) => {
  expect(JSON.stringify(parseSql(text, dialect))).not.toContain('hunter2');
});

it('examines only the beginning of a bulk insert, and does not take it for a plain insert', () => {
  const text = `insert into t values ${'(1,2,3),'.repeat(1_000_000)}(4,5,6) on duplicate key update a = 1`;

  expect(parseSql(text, 'mysql')).toMatchObject([{ name: 'INSERT INTO t', effect: 'update' }]);
});
