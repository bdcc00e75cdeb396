// An ordinary jest test of the running shop. It knows nothing about the lab.
const { randomUUID } = require('node:crypto');

const SHOP_URL = process.env.LAB_URL ?? 'http://127.0.0.1:8088';

test('accepts an order', async () => {
  const response = await fetch(`${SHOP_URL}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ref: randomUUID(), item: 'tea' }),
  });

  expect(response.status).toBe(201);
});
