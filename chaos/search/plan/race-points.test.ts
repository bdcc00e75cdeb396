import { createWrite, LAYOUT } from '../../test/support/recorded-requests.ts';
import type { RecordedRequest } from './message-types.ts';
import { listRacePoints } from './race-points.ts';

function listAims(requests: readonly RecordedRequest[], layout = {}): Record<string, unknown> {
  const { points } = listRacePoints(requests, { ...LAYOUT, ...layout });
  return Object.fromEntries(points.map(({ name, aim }) => [name, aim]));
}

it('tells the successful requests of a route apart by their fields', () => {
  const requests = [
    createWrite('POST /orders', { fields: ['email'] }),
    createWrite('POST /orders', { fields: ['coupon', 'email'] }),
    createWrite('POST /orders', { fields: ['gift'], status: 422 }),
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

it('gives each operation of a route a point, but not each set of arbitrary fields', () => {
  const names = ['a', 'b', 'c', 'd', 'e'];
  const requests = names.flatMap((name) => [
    createWrite('POST /graphql', { fields: [name], operation: name }),
    createWrite('POST /notes', { fields: [name] }),
  ]);

  expect(Object.keys(listAims(requests))).toEqual([
    ...names.map((name) => `test → api: POST /graphql {${name}} (copies)`),
    'test → api: POST /notes (copies)',
  ]);
});

it('gives the requests without an operation a point beside the operations', () => {
  const requests = [
    createWrite('POST /api', { fields: ['edit'], operation: 'edit' }),
    ...['a', 'b', 'c', 'd', 'e'].map((name) => createWrite('POST /api', { fields: [name] })),
  ];

  expect(Object.keys(listAims(requests))).toEqual([
    'test → api: POST /api {a} (copies)',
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
