import { hasFields, readShape } from './http-text.ts';

const JSON_TYPE = 'content-type: application/json';

function format(line: string, body: string, header = JSON_TYPE): string {
  return `${line} HTTP/1.1\r\n${header}\r\n\r\n${body}`;
}

it.each([
  [['coupon', 'email', 'page'], format('POST /a?page=1', '{"email":"a@b.c","coupon":"X"}')],
  [['email'], format('POST /a', 'email=a%40b.c', 'content-type: application/x-www-form-urlencoded')],
  [['email'], format('POST /a', '3\r\n{"e\r\n9\r\nmail":12}\r\n0\r\n\r\n', 'transfer-encoding: chunked')],
  [['createOrder', 'query'], format('POST /graphql', '{"query":"mutation M($a: Int) { createOrder }"}')],
  [['••••••••'], format('POST /a', '{"margaret":1,"a@b.c":2,"id17":3}')],
  [[], format('POST /a', 'null')],
])('names the fields %j, and no value', (names, text) => {
  expect(readShape(text).fields.labels).toEqual(names);
});

it.each([
  ['addItemToOrder', format('POST /graphql', '{"query":"mutation { order: addItemToOrder { id } }"}')],
  [undefined, format('POST /graphql', '{"query":"query { orders { id } }"}')],
  ['model.order.create', format('POST /', '{"id":1,"method":"model.order.create","params":[]}')],
  ['notify', format('POST /', '{"jsonrpc":"2.0","method":"notify"}')],
  ['Pay', format('POST /graphql', '{"operationName":"Pay","extensions":{"persistedQuery":{}}}')],
  [
    'Pay',
    format('POST /graphql', '{"operationName":"Pay","query":"fragment F on A { a } mutation Pay { p }"}'),
  ],
  [undefined, format('POST /surgeries', '{"operationName":"margaret","query":"knee"}')],
  [undefined, format('POST /payments', '{"method":"margaret","params":{},"amount":1}')],
  [undefined, format('POST /payments', '{"method":"card"}')],
  ['edit', format('POST /api.php?action=edit', '')],
  ['••••••••', format('POST /api.php', '{"action":"margaret"}')],
])('finds the operation %s', (operation, text) => {
  expect(readShape(text).operation).toBe(operation);
});

it.each([
  [true, ['margaret', 'email']],
  [true, ['email', '••••••••']],
  [false, ['email']],
  [false, ['email', 'marjorie']],
  [false, ['coupon', 'email', 'margaret']],
])('returns %s for the expected fields %j', (expected, names) => {
  expect(hasFields(format('POST /a', '{"email":1,"margaret":2}'), names)).toBe(expected);
});
