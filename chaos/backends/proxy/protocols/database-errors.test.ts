/** Which errors the parsers offer for a request. ../../../test/protocols/drivers.system.ts injects them. */
import { serialize } from 'pg-protocol';
import { postgresql } from './postgresql.ts';
import { redis } from './redis.ts';

const SERIALIZABLE = 'BEGIN ISOLATION LEVEL SERIALIZABLE';
const REPEATABLE = 'START TRANSACTION ISOLATION LEVEL REPEATABLE READ';
const UPDATE = 'UPDATE stock SET count = 0';
const SESSION_LEVEL = 'SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE';

/** Sends the queries in a pipeline, and lists the errors of the last one. A single letter is a status of the server. */
function listErrors(queries: readonly string[], parameters: Record<string, string> = {}): readonly string[] {
  const parser = postgresql.createParser();
  const respond = (status: string) => parser.parseServerData(Buffer.from(`Z\0\0\0\u0005${status}`));
  parser.parseClientData(serialize.startup({ user: 'app', ...parameters }));
  respond('I');

  const frames = queries.map((query) =>
    query.length === 1 ? respond(query) : parser.parseClientData(serialize.query(query)),
  );
  return Object.keys(frames.at(-1)?.request?.errors ?? {});
}

describe('PostgreSQL', () => {
  it.each([
    [false, ['BEGIN', UPDATE, 'COMMIT']],
    [false, [UPDATE]],
    [true, [SERIALIZABLE, UPDATE, 'COMMIT']],
    [true, [SERIALIZABLE, 'T', 'SELECT * FROM stock']],
    [true, [`${SERIALIZABLE}; ${UPDATE}`]],
    [false, [SERIALIZABLE, 'COMMIT']],
    [false, [SERIALIZABLE, UPDATE, 'COMMIT', 'BEGIN', UPDATE, 'COMMIT']],
    [true, [SERIALIZABLE, UPDATE, 'SAVEPOINT a', 'ROLLBACK TO SAVEPOINT a', 'COMMIT']],
    [true, ['BEGIN', 'set transaction isolation level serializable', UPDATE, 'COMMIT']],
    [true, [REPEATABLE, UPDATE]],
    [false, [REPEATABLE, 'SELECT * FROM stock']],
    [false, [REPEATABLE, UPDATE, 'COMMIT']],
    [true, [SESSION_LEVEL, 'I', 'BEGIN', UPDATE, 'COMMIT']],
    [false, [SESSION_LEVEL, 'BEGIN ISOLATION LEVEL READ COMMITTED', UPDATE]],
    [false, [SESSION_LEVEL, 'DISCARD ALL', UPDATE]],
    [true, ["SET default_transaction_isolation TO 'serializable'", UPDATE]],
  ])('offers a serialization failure: %s, at the end of %j', (isOffered, queries) => {
    expect(listErrors(queries).includes('serialization-failure')).toBe(isOffered);
  });

  it.each([
    { default_transaction_isolation: 'serializable' },
    { options: String.raw`-c default_transaction_isolation=repeatable\ read` },
  ])('takes the isolation level from the parameters %j of a connection', (parameters) => {
    expect(listErrors([UPDATE], parameters)).toContain('serialization-failure');
  });

  it.each([
    [
      ['BEGIN', UPDATE],
      ['deadlock', 'cancelled', 'read-only'],
    ],
    [
      ['BEGIN', UPDATE, UPDATE],
      ['deadlock', 'cancelled'],
    ],
    [['SELECT 1'], ['cancelled']],
    [[SERIALIZABLE, 'T', UPDATE, 'E', UPDATE], []],
    [[SERIALIZABLE, 'T', UPDATE, 'E', 'COMMIT'], []],
  ])('at the end of %j, offers only the errors %j', (queries, errors) => {
    expect(listErrors(queries)).toEqual(errors);
  });
});

it.each([
  ['JSON.SET a $ 1', ['loading', 'read-only']],
  ['ts.add a * 1', ['loading', 'read-only']],
  ['xgroup create a b $', ['loading', 'read-only']],
  ['JSON.GET a', ['loading']],
  ['XINFO STREAM a', ['loading']],
  ['XGROUP HELP', []],
])('offers for the Redis command %s the errors %j', (command, errors) => {
  const words = command.split(' ').map((word) => `$${word.length}\r\n${word}\r\n`);

  const frame = redis.createParser().parseClientData(Buffer.from(`*${words.length}\r\n${words.join('')}`));

  expect(Object.keys(frame?.request?.errors ?? {})).toEqual(['too-many-connections', ...errors]);
});
