/**
 * Fifty nodes at twenty events a second each, in a real browser: what the page's frames take is printed; what is judged
 * is that the page keeps up: it shows what was sent last, and has no queue that grows. The nodes are made up: it is the
 * page that is looked at.
 */
/* oxlint-disable typescript/no-floating-promises -- node:test keeps the promises of its tests itself */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, before, describe, it } from 'node:test';
import type { RoomEvent } from '../room/model.ts';
import type { Browser } from 'playwright-core';
import { launchChromium, NO_CHROMIUM, screenshot } from './chromium.ts';
import { gapsBetweenFrames, tellFrames } from './frames.ts';
import { createLedgerEvent } from './scenes.ts';
import { createClusterEvents, StagedRoom } from './staged-room.ts';

const NODES = 50;
const EVENTS_PER_NODE = 20;
const WATCHED_MS = 10_000;
const BUDGET = { timeout: 60_000 };

describe('the page of fifty busy nodes', { skip: NO_CHROMIUM }, () => {
  const room = new StagedRoom();
  let browser: Browser;
  const names = Array.from({ length: NODES }, (_, index) => `node${index + 1}`);
  let sent = 0;
  let timer: NodeJS.Timeout;

  before(async () => {
    await room.start();
    room.apply(...createClusterEvents(names, rootOf(0)));
    browser = await launchChromium();
    // As many as are due, however late the timer is.
    const startedAt = performance.now();
    timer = setInterval(() => {
      const due = ((performance.now() - startedAt) / 1000) * NODES * EVENTS_PER_NODE;
      for (; sent < due; sent += 1) room.apply(happening(sent));
    }, 20);
  });
  after(async () => {
    clearInterval(timer);
    await browser?.close();
    await room.stop();
  });

  it('keeps up', async (test) => {
    const page = await browser.newPage({ viewport: { width: 1280, height: 720 } });
    await page.goto(`${room.url}?lang=en&theme=dark`);
    await page.getByRole('button', { name: 'Lattice' }).click();
    await page
      .locator('.glyph')
      .nth(NODES - 1)
      .waitFor(BUDGET);
    const gaps = await gapsBetweenFrames(page, WATCHED_MS);
    test.diagnostic(`${sent} events sent; ${tellFrames(gaps)}`);
    await screenshot(page, 'fifty-nodes');
    // What is sent now is shown soon, although a thousand other things go on happening every second.
    room.apply(createLedgerEvent({ settledCount: 777 }));
    await page.locator('[data-measure="settled"]').getByText('777').waitFor({ timeout: 10_000 });
    assert.ok(gaps.length > 10);
    await page.close();
  });

  it('finds nodes by name in the graph and in the table', async () => {
    const page = await browser.newPage({ viewport: { width: 1280, height: 720 } });
    await page.goto(`${room.url}?lang=en&theme=dark`);
    await page.getByRole('button', { name: 'Lattice' }).click();
    await page.getByRole('button', { name: `P2P ${NODES}` }).waitFor(BUDGET);
    await page.getByRole('searchbox', { name: 'Find a node' }).fill('node5');
    await page
      .locator('.glyph.is-faint')
      .nth(NODES - 3)
      .waitFor(BUDGET);
    assert.deepEqual(await page.locator('.glyph:not(.is-faint) .disc-name').allTextContents(), ['5', '50']);
    await page.getByRole('button', { name: 'Table', exact: true }).click();
    await page.locator('.table-view').waitFor(BUDGET);
    assert.deepEqual(await page.locator('.table-view tbody th').allTextContents(), ['node5', 'node50']);
  });

  /** A write somewhere, or a new root somewhere: what a busy cluster tells. */
  function happening(count: number): RoomEvent {
    const node = names[count % NODES] ?? '';
    const at = Date.now();
    if (count % 5 === 0) return { type: 'write', at, node, outcome: 'acknowledged' };
    const event = { type: 'root', root: rootOf(count), size: count, cause: 'gossip' } as const;
    return { type: 'lattice', at, node, dated: { id: count + 1, at, event } };
  }
});

/** The same for all nodes of one round. */
function rootOf(count: number): never {
  return createHash('sha256')
    .update(String(Math.floor(count / NODES)))
    .digest('hex') as never;
}
