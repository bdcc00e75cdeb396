// https://github.com/Adyen/adyen-commercetools/issues/1305
// The idempotency key hashes a payload with volatile fields, so a retry after a timeout charges again.
const { createHash, randomUUID } = require('node:crypto');
const { BUG, call, serve, sleep } = require('/common/lib.cjs');

const hash = (value) => createHash('sha256').update(JSON.stringify(value)).digest('hex');

function charge(order) {
  const payload = { order, attempt: randomUUID() };
  const key = hash(BUG ? payload : { order });
  return call('POST', `http://payments:9000/charges/${key}?${new URLSearchParams(payload)}`, 1500);
}

serve(8080, {
  'POST /orders': async ({ id }) => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await charge(id);
      } catch (error) {
        if (attempt === 3) throw error;
        await sleep(100);
      }
    }
  },
  'GET /orders': () => call('GET', 'http://payments:9000/charges', 4000),
});
