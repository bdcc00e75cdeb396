// An ordinary Playwright test of the running shop. It knows nothing about the lab.
const { randomUUID } = require('node:crypto');
const { expect, test } = require('@playwright/test');

test('accepts an order', async ({ page }) => {
  await page.goto('/');

  // The shop has no form, so the page sends the request that a form's script would send.
  const status = await page.evaluate(async (ref) => {
    const headers = { 'content-type': 'application/json' };
    return (await fetch('/orders', { method: 'POST', headers, body: JSON.stringify({ ref }) })).status;
  }, randomUUID());

  expect(status).toBe(201);
});
