import type { MaskedWords } from '../../core/util/mask-tags.ts';
import { createRequestTest } from '../../faults/parts/request-filters.ts';
import { hasFields, readShape } from '../../workloads/effects/http-text.ts';
import { createWrite, LAYOUT } from '../../test/support/recorded-requests.ts';
import type { RecordedRequest } from './message-types.ts';
import { listRacePoints } from './race-points.ts';

function listAims(requests: readonly RecordedRequest[], layout = {}): Record<string, unknown> {
  const { points } = listRacePoints(requests, { ...LAYOUT, ...layout });
  return Object.fromEntries(points.map(({ name, aim }) => [name, aim]));
}

function toFields(...names: readonly string[]): MaskedWords {
  return readShape(formatWrite(...names)).fields;
}

function formatWrite(...names: readonly string[]): string {
  return `POST /a?${names.join('&')} HTTP/1.1\r\n\r\n`;
}

it('tells the successful requests of a route apart by their fields', () => {
  const requests = [
    createWrite('POST /orders', { fields: toFields('email') }),
    createWrite('POST /orders', { fields: toFields('coupon', 'email') }),
    createWrite('POST /orders', { fields: toFields('gift'), status: 422 }),
  ];

  expect(listAims(requests)).toEqual({
    'test → api: POST /orders {coupon, email} (copies)': {
      from: 'test',
      http: 'POST /orders',
      fields: ['coupon', 'email'],
    },
    'test → api: POST /orders {email} (copies)': { from: 'test', http: 'POST /orders', fields: ['email'] },
  });
});

it.each([
  [[['quorate'], ['zymurgy']]],
  [
    [
      ['email', 'quorate', 'wryness'],
      ['email', 'wryness', 'zymurgy'],
      ['email', 'quorate', 'zymurgy'],
    ],
  ],
  [
    [
      ['oxbow', 'quorate'],
      ['oxbow', 'zymurgy'],
      ['oxbow', 'quorate', 'zymurgy'],
    ],
  ],
])('gives a point to each of the masked sets of fields %j, and shows none', (sets) => {
  const requests = sets.map((names) => createWrite('POST /issues', { fields: toFields(...names) }));
  const { points } = listRacePoints(requests, LAYOUT);
  const selectedSets = points.map(({ aim }) =>
    sets.filter((names) => hasFields(formatWrite(...names), aim['fields'] as string[])),
  );

  expect(selectedSets.toSorted()).toEqual(sets.toSorted().map((names) => [names]));
  expect(JSON.stringify(points)).not.toMatch(/quorate|zymurgy|wryness|oxbow/);
});

it('gives a point to each masked route that recurs, which also admits a new value', () => {
  const lines = ['POST /issues/1/quorate', 'POST /issues/1/zymurgy'];
  const { points } = listRacePoints(
    [...lines, ...lines].map((line) => createWrite(line)),
    LAYOUT,
  );
  const selectedLines = points
    .filter(({ traits }) => traits.includes('copied'))
    .map(({ aim }) =>
      [...lines, 'POST /issues/1/wryness'].filter((line) => createRequestTest(aim)(createWrite(line))),
    );

  expect(selectedLines).toEqual(lines.map((line) => [line, 'POST /issues/1/wryness']));
  expect(JSON.stringify(points)).not.toMatch(/quorate|zymurgy/);
});

it.each([
  [['quorate', 'zymurgy']],
  [['quorate', 'zymurgy', 'wryness', 'oxblood', 'jonquil'].flatMap((word) => [word, word])],
])('takes the masked segments %j for values', (words) => {
  const requests = words.map((word) => createWrite(`PUT /users/${word}`));

  expect(Object.keys(listAims(requests))).toEqual(['test → api: PUT /users/••••••• (copies)']);
});

it('gives each operation of a route a point, but not each set of arbitrary fields', () => {
  const names = ['add', 'bid', 'buy', 'get', 'pay'];
  const requests = names.flatMap((name) => [
    createWrite('POST /graphql', { fields: toFields(name), operation: name }),
    createWrite('POST /notes', { fields: toFields(name) }),
  ]);

  expect(Object.keys(listAims(requests))).toEqual([
    ...names.map((name) => `test → api: POST /graphql {${name}} (copies)`),
    'test → api: POST /notes (copies)',
  ]);
});

it('gives the requests without an operation a point beside the operations', () => {
  const requests = [
    createWrite('POST /api', { fields: toFields('edit'), operation: 'edit' }),
    ...['add', 'bid', 'buy', 'get', 'pay'].map((name) =>
      createWrite('POST /api', { fields: toFields(name) }),
    ),
  ];

  expect(Object.keys(listAims(requests))).toEqual([
    'test → api: POST /api {add} (copies)',
    'test → api: POST /api {edit} (copies)',
  ]);
});

it('pairs the routes of one resource, and races at the earlier request', () => {
  const requests = [
    'POST /orders/1/cancel',
    'POST /orders/2/pay',
    'POST /orders/2/cancel',
    'POST /users/2/pay',
  ].map((line, at) => createWrite(line, { at }));

  expect(Object.entries(listAims(requests)).filter(([name]) => name.includes(' and '))).toEqual([
    [
      'test → api: POST /orders/*/cancel and POST /orders/*/pay',
      { from: 'test', http: 'POST /orders/*/pay', against: 'POST /orders/*/cancel' },
    ],
  ]);
});

it('copies a webhook from a mock, but no request to one', () => {
  const requests = [
    createWrite('POST /charges', { from: 'api-1', to: 'db' }),
    createWrite('POST /events', { from: 'db', to: 'api-1' }),
  ];

  expect(Object.keys(listAims(requests, { mocks: ['db'] }))).toEqual(['db → api: POST /events (copies)']);
});

it.each([{ realHosts: ['db'] }, { isUnconfined: true }])('copies nothing with %j, and says so', (fields) => {
  const requests = [createWrite('POST /orders'), createWrite('POST /charges', { from: 'api-1', to: 'db' })];

  expect(listRacePoints(requests, { ...LAYOUT, ...fields })).toEqual({
    points: [],
    omissions: [expect.stringContaining('may call real hosts')],
  });
});

it('names a request that it cannot copy', () => {
  expect(listRacePoints([createWrite('PUT /files/1', { fields: undefined })], LAYOUT)).toEqual({
    points: [],
    omissions: [expect.stringContaining('[test → api, PUT /files/*]')],
  });
});
