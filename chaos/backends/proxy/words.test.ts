import { hashWords } from './words.ts';

const listShared = (a: string, b: string): readonly number[] =>
  hashWords([a]).filter((word) => hashWords([b]).includes(word));

it.each([
  ['{"email":"k3j9x2@example.org"}', 'email=K3J9X2%40other.test'],
  ["'123e4567-e89b-42d3-a456-426614174000'", '123e4567e89b42d3a456426614174000'],
  ['/payments/pi_17/webhook', 'line\\npi_17'],
  ['ab-00017', 'north.1799.ab-00017--9f3c'],
])('finds a strong word that %s and %s share', (a, b) => {
  expect(listShared(a, b).filter((word) => word > 0)).toHaveLength(1);
});

it('takes a short number for a weak word, also within a longer one', () => {
  expect(listShared('Order 17 is on its way', 'order-17').map(Math.sign)).toEqual([-1]);
});

it('ignores dates and times', () => {
  const times = ["'2027-01-09 14:50:08.123456+00:00'", '2027-01-09T14:50:08Z', '14:50:08', '1799506208'];
  expect(hashWords(times)).toEqual([]);
});

it.each(['1799506208123', '1799506208.123', 'user-1799506208'])('takes the time in %s for an id', (id) => {
  expect(listShared(`{"id":"${id}"}`, id).some((word) => word > 0)).toBe(true);
});
