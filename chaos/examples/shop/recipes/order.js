// Creates a few orders in the running shop, and checks nothing.
const { randomUUID } = require('node:crypto');

async function createOrders() {
  for (let count = 0; count < 5; count += 1) {
    const response = await fetch(`${process.env.LAB_URL ?? 'http://127.0.0.1:8088'}/orders`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ref: randomUUID() }),
    });
    if (!response.ok) throw new Error(`the shop responded with the status ${response.status}`);
  }
}

void createOrders();
