/**
 * The pictures of docs/how-to/pitch.md and its Portuguese twin, taken of real nodes while they are
 * broken and healed: English and dark, Portuguese and light, of the same moments. With `-- --containers`, it takes only
 * the picture of nodes in containers, which needs Docker. With `-- --zones`, it takes only that of zones. With
 * `-- --fifty`, it only prints how long the page's frames take on fifty containers.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Page } from 'playwright-core';
import { launchChromium, NO_CHROMIUM } from './chromium.ts';
import { startDemo } from './demo-process.ts';
import { gapsBetweenFrames, tellFrames } from './frames.ts';
import { withPalette } from './png.ts';

const IMAGES = fileURLToPath(new URL('../../docs/img/', import.meta.url));
const BUDGET = { timeout: 180_000 };
const PROJECTOR = { width: 1280, height: 720 };
const isOnContainers = process.argv.includes('--containers');
const isCrowd = process.argv.includes('--fifty');
const FIFTY = ['--cluster', 'containers', '--nodes', '50', '--zones', '3'];
const LONG_BUDGET = { timeout: 900_000 };
const hasZones = process.argv.includes('--zones');

if (NO_CHROMIUM !== false) {
  console.error(NO_CHROMIUM);
  process.exitCode = 1;
} else {
  mkdirSync(IMAGES, { recursive: true });
  const onProcesses = hasZones ? ['--nodes', '6', '--zones', '3'] : [];
  const demo = isCrowd
    ? await startDemo(FIFTY, LONG_BUDGET.timeout)
    : await startDemo(isOnContainers ? ['--cluster', 'containers', '--nodes', '4'] : onProcesses);
  const browser = await launchChromium();
  try {
    const [en, pt, phone] = await Promise.all([
      browser.newPage({ viewport: PROJECTOR }),
      browser.newPage({ viewport: PROJECTOR }),
      browser.newPage({ viewport: { width: 390, height: 844 } }),
    ]);
    await en.goto(`${demo.url}?lang=en&theme=dark`);
    if (!isCrowd) {
      await pt.goto(`${demo.url}?lang=pt&theme=light`);
      await phone.goto(`${demo.url}?lang=pt&theme=dark`);
    }
    if (isCrowd) await tellOfFifty(en);
    else if (isOnContainers) await tellOfContainers(en, pt);
    else if (hasZones) await tellOfZones(en, pt);
    else await tell(en, pt, phone);
  } finally {
    await browser.close();
    await demo.end();
  }
}

/** One node is cut off from gossip by the kernel's packet filter. */
async function tellOfContainers(en: Page, pt: Page): Promise<void> {
  await en.locator('[data-group="0"][data-mode="P2P"]').nth(3).waitFor(BUDGET);
  await moreWrites(en, 60);
  for (const page of [en, pt]) await page.locator('.chips').getByRole('button', { name: 'node2' }).click();
  await en.locator('.deeds').getByRole('button', { name: 'P2P' }).click();
  await en.locator('[data-mode="HTTP"]').first().waitFor(BUDGET);
  await en.getByText('✓ verified').waitFor(BUDGET);
  await moreWrites(en, 60);
  await bothOf(en, pt, 'containers');
}

/** One of three zones is cut off, and joins the others again. */
async function tellOfZones(en: Page, pt: Page): Promise<void> {
  const areOne = (): Promise<void> => en.locator('[data-group="0"][data-mode="P2P"]').nth(5).waitFor(BUDGET);
  await areOne();
  await moreWrites(en, 60);
  await pt.getByRole('group', { name: 'Isolar zona' }).getByRole('button', { name: 'dc3' }).click();
  await en.getByText('✓ verified').waitFor(BUDGET);
  await moreWrites(en, 60);
  await en.locator('.glyph[data-node="node6"][data-group="1"]').waitFor(BUDGET);
  await bothOf(en, pt, 'zones');
  await en.getByRole('button', { name: 'Heal all' }).click();
  await areOne();
}

/** Fifty real nodes in three zones. One is killed, and another one is selected. */
async function tellOfFifty(page: Page): Promise<void> {
  const areOne = (count: number): Promise<void> =>
    page
      .locator('[data-group="0"][data-mode="P2P"]')
      .nth(count - 1)
      .waitFor(LONG_BUDGET);
  await areOne(50);
  await page.locator('.target-list select').selectOption('node40');
  await page.getByRole('button', { name: 'Kill', exact: true }).click();
  await page.locator('.glyph.is-out').waitFor(LONG_BUDGET);
  await page.locator('.target-list select').selectOption('node7');
  await moreWrites(page, 16);
  console.log(tellFrames(await gapsBetweenFrames(page, 10_000)));
}

async function bothOf(en: Page, pt: Page, name: string): Promise<void> {
  await picture(en, `${name}-en`);
  await picture(pt, `${name}-pt`);
}

async function tell(en: Page, pt: Page, phone: Page): Promise<void> {
  const both = (name: string): Promise<void> => bothOf(en, pt, name);
  const press = (name: string): Promise<void> => en.getByRole('button', { name, exact: true }).click();
  const groups = (count: number): Promise<void> =>
    en
      .locator(`.glyph[data-group="0"]`)
      .nth(count - 1)
      .waitFor(BUDGET);

  await en.locator('[data-group="0"][data-mode="P2P"]').nth(4).waitFor(BUDGET);
  await moreWrites(en, 120);
  await both('steady');
  await picture(phone, 'phone');
  await phone.close();

  await en.locator('.deeds').getByRole('button', { name: 'P2P' }).click();
  await en.locator('[data-mode="HTTP"]').nth(4).waitFor(BUDGET);
  await en.getByText('✓ verified').waitFor(BUDGET);
  await moreWrites(en, 80);
  await both('http-carries');
  await press('Heal all');
  await en.locator('[data-mode="P2P"]').nth(4).waitFor(BUDGET);

  await press('Partition …');
  await press('Partition');
  await en.locator('.glyph[data-group="1"]').nth(1).waitFor(BUDGET);
  await en.getByText('✓ verified').waitFor(BUDGET);
  await both('partition');
  for (const page of [en, pt]) await page.locator('.tabs button').nth(1).click();
  await en.locator('.is-frozen').first().waitFor(BUDGET);
  await press('Try to spend it twice');
  await en.getByText('for the next try').waitFor(BUDGET);
  await moreWrites(en, 40);
  await both('payments');
  for (const page of [en, pt]) await page.locator('.tabs button').nth(0).click();
  await press('Heal all');
  await groups(5);

  await press('Create a conflict');
  await en.locator('.conflict').getByText('5 nodes agree').waitFor(BUDGET);
  await both('conflict');
  await press('Resolve it');

  await press('Start the tour');
  await en.locator('.tour-step:nth-child(4).is-running').waitFor(BUDGET);
  await en.locator('.site').getByText('without south').waitFor(BUDGET);
  await both('killed');
  await en.locator('.tour-end').waitFor(BUDGET);
  await both('verdict');
}

async function picture(page: Page, name: string): Promise<void> {
  const png = withPalette(await page.screenshot());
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
