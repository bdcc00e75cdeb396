/**
 * `node demo/test/screenshots.ts` takes the pictures of the control room in docs/img from
 * real nodes. It shows each moment twice: in English with the dark theme, and in Portuguese with the light one.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Page } from 'playwright-core';
import { launchChromium, NO_CHROMIUM } from './chromium.ts';
import { startDemo } from './demo-process.ts';

const IMAGES = fileURLToPath(new URL('../../docs/img/', import.meta.url));
const BUDGET = { timeout: 180_000 };
const PROJECTOR = { width: 1280, height: 720 };

if (NO_CHROMIUM !== false) {
  console.error(NO_CHROMIUM);
  process.exitCode = 1;
} else {
  mkdirSync(IMAGES, { recursive: true });
  const demo = await startDemo();
  const browser = await launchChromium();
  try {
    const en = await browser.newPage({ viewport: PROJECTOR });
    const pt = await browser.newPage({ viewport: PROJECTOR });
    await en.goto(`${demo.url}?lang=en&theme=dark`);
    await pt.goto(`${demo.url}?lang=pt&theme=light`);
    await takePictures(en, pt);
  } finally {
    await browser.close();
    await demo.end();
  }
}

async function takePictures(en: Page, pt: Page): Promise<void> {
  const press = (name: string): Promise<void> => en.getByRole('button', { name, exact: true }).click();
  for (const page of [en, pt]) await page.locator('[data-tab="lattice"]').click();
  await en.locator('[data-group="0"][data-mode="P2P"]').nth(4).waitFor(BUDGET);
  await moreWrites(en, 120);

  await en.locator('.actions').getByRole('button', { name: 'P2P' }).click();
  await en.locator('[data-mode="HTTP"]').nth(4).waitFor(BUDGET);
  await en.getByText('✓ verified').waitFor(BUDGET);
  await moreWrites(en, 80);
  await picture(en, 'http-carries-en');
  await picture(pt, 'http-carries-pt');
  await press('Heal all');
  await en.locator('[data-mode="P2P"]').nth(4).waitFor(BUDGET);

  for (const page of [en, pt]) await page.locator('[data-tab="payments"]').click();
  await press('Cut between sites');
  await en.getByText('✓ verified').waitFor(BUDGET);
  await press('Try to spend it twice');
  await en.getByRole('button', { name: 'Receipt' }).nth(1).waitFor(BUDGET);
  await moreWrites(en, 40);
  await picture(en, 'payments-en');
  await picture(pt, 'payments-pt');

  for (const page of [en, pt]) await page.locator('[data-tab="drill"]').click();
  await press('Destroy the north');
  await press('Take over');
  await en.locator('.drill-figures').waitFor(BUDGET);
  await moreWrites(en, 80);
  await picture(en, 'drill-en');
  await picture(pt, 'drill-pt');
}

async function picture(page: Page, name: string): Promise<void> {
  const png = await page.screenshot();
  writeFileSync(path.join(IMAGES, `${name}.png`), png);
  console.log(`docs/img/${name}.png: ${Math.round(png.length / 1024)} KiB`);
}

/** Waits until the page shows so many more acknowledged writes. */
async function moreWrites(page: Page, count: number): Promise<void> {
  const read = async (): Promise<number> =>
    Number((await page.locator('.figure b').nth(1).textContent())?.replaceAll(',', ''));
  const target = (await read()) + count;
  await page.waitForFunction(
    (wanted) => Number(document.querySelectorAll('.figure b')[1]?.textContent?.replaceAll(',', '')) >= wanted,
    target,
    BUDGET,
  );
}
