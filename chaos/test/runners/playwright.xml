<testsuites id="" name="" tests="11" failures="6" skipped="0" errors="4" time="21.64444">
<testsuite name="shop.spec.cjs" timestamp="2027-01-08T17:57:18.103Z" hostname="ci" tests="11" failures="6" skipped="0" time="5.551" errors="4">
<testcase name="wrong value" classname="shop.spec.cjs" time="0.048">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-wrong-value]]
]]>
</system-out>
<failure message="expect(received).toBe(expected) // Object.is equality" type="expect.toBe">
<![CDATA[  shop.spec.cjs:3:1 › wrong value ──────────────────────────────────────────────────────────────────

    Error: expect(received).toBe(expected) // Object.is equality

    Expected: 1
    Received: 2

      2 | const { UP, DOWN, BUSY, sell, count } = require('./client.cjs');
      3 | test('wrong value', async ({ request }) => {
    > 4 |   expect((await (await request.get(UP)).json()).count).toBe(1);
        |                                                        ^
      5 | });
      6 | test('wrong value on a page', async ({ page }) => {
      7 |   await page.goto(`${UP}/page`);
        at /shop/shop.spec.cjs:4:56

    Error Context: shop-wrong-value
]]>
</failure>
</testcase>
<testcase name="wrong value on a page" classname="shop.spec.cjs" time="1.084">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-wrong-value-on-a-page]]
]]>
</system-out>
<failure message="expect(locator).toHaveText(expected) failed" type="expect.toHaveText">
<![CDATA[  shop.spec.cjs:6:1 › wrong value on a page ────────────────────────────────────────────────────────

    Error: expect(locator).toHaveText(expected) failed

    Locator:  locator('#count')
    Expected: "1"
    Received: "2"
    Timeout:  500ms

    Call log:
      - Expect "toHaveText" locator('#count') with timeout 500ms
      - waiting for locator('#count')
        5 × locator resolved to <p id="count">2</p>
          - unexpected value "2"


       6 | test('wrong value on a page', async ({ page }) => {
       7 |   await page.goto(`${UP}/page`);
    >  8 |   await expect(page.locator('#count')).toHaveText('1', { timeout: 500 });
         |                                        ^
       9 | });
      10 | test('unclear missing element', async ({ page }) => {
      11 |   await page.goto(`${UP}/page`);
        at /shop/shop.spec.cjs:8:40

    Error Context: shop-wrong-value-on-a-page
]]>
</failure>
</testcase>
<testcase name="unclear missing element" classname="shop.spec.cjs" time="1.627">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-unclear-missing-element]]
]]>
</system-out>
<failure message="expect(locator).toHaveText(expected) failed" type="expect.toHaveText">
<![CDATA[  shop.spec.cjs:10:1 › unclear missing element ─────────────────────────────────────────────────────

    Error: expect(locator).toHaveText(expected) failed

    Locator: locator('#total')
    Expected: "1"
    Timeout: 500ms
    Error: element(s) not found

    Call log:
      - Expect "toHaveText" locator('#total') with timeout 500ms
      - waiting for locator('#total')


      10 | test('unclear missing element', async ({ page }) => {
      11 |   await page.goto(`${UP}/page`);
    > 12 |   await expect(page.locator('#total')).toHaveText('1', { timeout: 500 });
         |                                        ^
      13 | });
      14 | test('refused connection', async ({ request }) => {
      15 |   await request.get(DOWN);
        at /shop/shop.spec.cjs:12:40

    Error Context: shop-unclear-missing-element
]]>
</failure>
</testcase>
<testcase name="refused connection" classname="shop.spec.cjs" time="0.054">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-refused-connection]]
]]>
</system-out>
<error message="apiRequestContext.get: connect ECONNREFUSED 127.0.0.1:47001" type="Error">
<![CDATA[  shop.spec.cjs:14:1 › refused connection ──────────────────────────────────────────────────────────

    Error: apiRequestContext.get: connect ECONNREFUSED 127.0.0.1:47001
    Call log:
      - → GET http://127.0.0.1:47001/
        - user-agent: Playwright/1.66.1 (x64; debian 12) node/26.15
        - accept: */*
        - accept-encoding: gzip,deflate,br


      13 | });
      14 | test('refused connection', async ({ request }) => {
    > 15 |   await request.get(DOWN);
         |                 ^
      16 | });
      17 | test('refused page', async ({ page }) => {
      18 |   await page.goto(DOWN);
        at /shop/shop.spec.cjs:15:17

    Error Context: shop-refused-connection
]]>
</error>
</testcase>
<testcase name="refused page" classname="shop.spec.cjs" time="2.41">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-refused-page]]
]]>
</system-out>
<error message="page.goto: net::ERR_CONNECTION_REFUSED at http://127.0.0.1:47001/" type="Error">
<![CDATA[  shop.spec.cjs:17:1 › refused page ────────────────────────────────────────────────────────────────

    Error: page.goto: net::ERR_CONNECTION_REFUSED at http://127.0.0.1:47001/
    Call log:
      - navigating to "http://127.0.0.1:47001/", waiting until "load"


      16 | });
      17 | test('refused page', async ({ page }) => {
    > 18 |   await page.goto(DOWN);
         |              ^
      19 | });
      20 | test('status compared', async ({ request }) => {
      21 |   expect((await request.get(BUSY)).status()).toBe(200);
        at /shop/shop.spec.cjs:18:14

    Error Context: shop-refused-page
]]>
</error>
</testcase>
<testcase name="status compared" classname="shop.spec.cjs" time="0.058">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-status-compared]]
]]>
</system-out>
<failure message="expect(received).toBe(expected) // Object.is equality" type="expect.toBe">
<![CDATA[  shop.spec.cjs:20:1 › status compared ─────────────────────────────────────────────────────────────

    Error: expect(received).toBe(expected) // Object.is equality

    Expected: 200
    Received: 503

      19 | });
      20 | test('status compared', async ({ request }) => {
    > 21 |   expect((await request.get(BUSY)).status()).toBe(200);
         |                                              ^
      22 | });
      23 | test('status not ok', async ({ request }) => {
      24 |   await expect(await request.get(BUSY)).toBeOK();
        at /shop/shop.spec.cjs:21:46

    Error Context: shop-status-compared
]]>
</failure>
</testcase>
<testcase name="status not ok" classname="shop.spec.cjs" time="0.075">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-status-not-ok]]
]]>
</system-out>
<failure message="expect(response).toBeOK() failed" type="expect.toBeOK">
<![CDATA[  shop.spec.cjs:23:1 › status not ok ───────────────────────────────────────────────────────────────

    Error: expect(response).toBeOK() failed


    Call log:
    → GET http://127.0.0.1:47503/
      user-agent: Playwright/1.66.1 (x64; debian 12) node/26.15
      accept: */*
      accept-encoding: gzip,deflate,br
    ← 503 Service Unavailable
      connection: close
      content-length: 0


      22 | });
      23 | test('status not ok', async ({ request }) => {
    > 24 |   await expect(await request.get(BUSY)).toBeOK();
         |                                         ^
      25 | });
      26 | test('unclear ok', async ({ request }) => {
      27 |   const response = await request.get(BUSY);
        at /shop/shop.spec.cjs:24:41

    Error Context: shop-status-not-ok
]]>
</failure>
</testcase>
<testcase name="unclear ok" classname="shop.spec.cjs" time="0.059">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-unclear-ok]]
]]>
</system-out>
<failure message="expect(received).toBeTruthy()" type="expect.toBeTruthy">
<![CDATA[  shop.spec.cjs:26:1 › unclear ok ──────────────────────────────────────────────────────────────────

    Error: expect(received).toBeTruthy()

    Received: false

      26 | test('unclear ok', async ({ request }) => {
      27 |   const response = await request.get(BUSY);
    > 28 |   expect(response.ok()).toBeTruthy();
         |                         ^
      29 | });
      30 | test('empty body parsed', async ({ request }) => {
      31 |   await (await request.get(BUSY)).json();
        at /shop/shop.spec.cjs:28:25

    Error Context: shop-unclear-ok
]]>
</failure>
</testcase>
<testcase name="empty body parsed" classname="shop.spec.cjs" time="0.106">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-empty-body-parsed]]
]]>
</system-out>
<error message="Unexpected end of JSON input" type="SyntaxError">
<![CDATA[  shop.spec.cjs:30:1 › empty body parsed ───────────────────────────────────────────────────────────

    SyntaxError: Unexpected end of JSON input

      29 | });
      30 | test('empty body parsed', async ({ request }) => {
    > 31 |   await (await request.get(BUSY)).json();
         |   ^
      32 | });
      33 | test('database deadlock', async () => {
      34 |   await sell();
        at /shop/shop.spec.cjs:31:3

    Error Context: shop-empty-body-parsed
]]>
</error>
</testcase>
<testcase name="database deadlock" classname="shop.spec.cjs" time="0.026">
<system-out>
<![CDATA[
[[ATTACHMENT|shop-database-deadlock]]
]]>
</system-out>
<error message="deadlock detected" type="error">
<![CDATA[  shop.spec.cjs:33:1 › database deadlock ───────────────────────────────────────────────────────────

    error: deadlock detected

       at client.cjs:4

      2 | const { Redis } = require('ioredis');
      3 | exports.UP = 'http://127.0.0.1:47080'; exports.DOWN = 'http://127.0.0.1:47001'; exports.BUSY = 'http://127.0.0.1:47503';
    > 4 | exports.sell = async () => { const db = new pg.Client('postgres://lab@127.0.0.1:47433/postgres'); await db.connect(); try { return (await db.query('update stock set count = 0')).rowCount; } finally { await db.end(); } };
        |                                                                                                                                     ^
      5 | exports.count = async () => { const r = new Redis(47380, '127.0.0.1'); try { return await r.incr('orders'); } finally { r.disconnect(); } };
      6 |
        at /shop/node_modules/pg/lib/client.js:694:17
        at exports.sell (/shop/client.cjs:4:133)
        at /shop/shop.spec.cjs:34:3

    Error Context: shop-database-deadlock
]]>
</error>
</testcase>
<testcase name="passes despite ECONNRESET" classname="shop.spec.cjs" time="0.004">
</testcase>
</testsuite>
</testsuites>