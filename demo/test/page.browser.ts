/** The control room's page in a real browser, on a server without nodes. room.browser.ts tests it on real nodes. */
/* oxlint-disable typescript/no-floating-promises -- node:test keeps the promises of its tests itself */
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import type { Language } from '../language.ts';
import { ENGLISH } from '../page/page-texts.en.ts';
import { PORTUGUESE } from '../page/page-texts.pt.ts';
import { Command } from '../room/commands.ts';
import { TOUR_STEPS } from '../room/model.ts';
import type { RoomEvent } from '../room/model.ts';
import { RoomRefusal } from '../server/server.ts';
import { launchChromium, NO_CHROMIUM, screenshot } from './chromium.ts';
import { listAccessibilityProblems, listLayoutProblems, PHONE, SCREENS } from './layout.ts';
import { AUDITED, createTourEvent, OUTAGE, SITE_LOST, SPLIT, STEADY, TAKEN_OVER } from './scenes.ts';
import { STAGED_PACK_FILES, StagedRoom } from './staged-room.ts';

const TIMEOUT_MS = 60_000;
const TEXTS_BY_LANGUAGE = { en: ENGLISH, pt: PORTUGUESE };
const LANGUAGES: readonly Language[] = ['en', 'pt'];
const SCENES = [
  { name: 'split', tab: 'payments', events: SPLIT },
  { name: 'outage', tab: 'payments', events: OUTAGE },
  { name: 'lattice', tab: 'lattice', events: OUTAGE },
  { name: 'table', tab: 'table', events: OUTAGE },
  { name: 'limits', tab: 'limits', events: STEADY },
  { name: 'drill', tab: 'drill', events: STEADY },
  { name: 'site-lost', tab: 'drill', events: SITE_LOST },
  { name: 'taken-over', tab: 'drill', events: TAKEN_OVER },
  { name: 'audited', tab: 'drill', events: AUDITED },
  {
    name: 'inconclusive',
    tab: 'drill',
    events: [...AUDITED, createTourEvent('audit', 'inconclusive', { isRunning: false })],
  },
];
/** Names, units, technical terms, and words that both languages happen to spell alike. */
const WORDS_OF_BOTH_LANGUAGES = new Set(
  `aethel lattice node zeca aurora benedito http pix min item total site sites gossip push sync offline token gateway
  data decide for terminal aaaaaaaa aaaaaaaaaaaa`.split(/\s+/),
);

describe('the page of the control room', { skip: NO_CHROMIUM }, () => {
  const room = new StagedRoom();
  let browser: Browser;
  let context: BrowserContext;

  before(async () => {
    await room.start();
    browser = await launchChromium();
    context = await browser.newContext({ hasTouch: true, reducedMotion: 'reduce' });
    context.setDefaultTimeout(TIMEOUT_MS);
  });
  afterEach(() => Promise.all(context.pages().map((page) => page.close())));
  after(async () => {
    await browser?.close();
    await room.stop();
  });

  for (const language of LANGUAGES) {
    it(`fits every screen in every scene: ${language}`, async () => {
      const page = await context.newPage();
      const problems: string[] = [];
      for (const { name, tab, events } of SCENES) {
        await show(page, events, `lang=${language}&tab=${tab}`);
        problems.push(...(await listProblemsOnAllScreens(page, name)));
        for (const screen of process.env['SCREENSHOTS'] ? SCREENS : []) {
          await page.setViewportSize(screen);
          await screenshot(page, `${name}-${screen.width}-${language}`, { fullPage: true });
        }
      }
      assert.deepEqual(problems, []);
    });

    it(`fits every screen at every step of the tour: ${language}`, async () => {
      const page = await show(await context.newPage(), SPLIT, `lang=${language}`);
      const problems: string[] = [];
      for (const step of TOUR_STEPS) {
        if (step === 'takeOver') room.apply(...TAKEN_OVER.slice(-1));
        for (const state of ['announced', 'pass'] as const) {
          room.apply(createTourEvent(step, state));
          await page.locator(`.tour.is-${state}`).waitFor();
          problems.push(...(await listProblemsOnAllScreens(page, `${step} ${state}`)));
        }
      }
      assert.deepEqual(problems, []);
    });

    it(`offers the pack of each of the tour's ledgers on every screen: ${language}`, async () => {
      const { evidenceButton, closeButton } = TEXTS_BY_LANGUAGE[language];
      const page = await show(await context.newPage(), AUDITED, `lang=${language}`);
      const dialog = page.getByRole('dialog', { name: evidenceButton });
      await press(page, evidenceButton);
      await dialog.waitFor();
      assert.deepEqual(await listAccessibilityProblems(page), []);

      for (const screen of SCREENS) {
        await page.setViewportSize(screen);
        await screenshot(page, `evidence-${screen.width}-${language}`);
        assert.ok(await dialog.evaluate((element) => element.getBoundingClientRect().right <= innerWidth));

        const fileNames: string[] = [];
        for (const link of await dialog.getByRole('link').all()) {
          const [download] = await Promise.all([page.waitForEvent('download'), link.click()]);
          assert.equal(await download.failure(), null);
          fileNames.push(download.suggestedFilename());
        }
        assert.deepEqual(fileNames, STAGED_PACK_FILES);
      }

      await dialog.getByRole('button', { name: closeButton }).click();
      await dialog.waitFor({ state: 'detached' });
    });

    for (const screen of SCREENS) {
      it(`sends every command from a button: ${language}, ${screen.width} px`, async () => {
        const page = await context.newPage();
        await page.setViewportSize(screen);
        const sentCommands = await pressAllButtons(page, language);

        const allCommands = Command.options.map(({ shape }) => shape.do.value);
        assert.deepEqual([...sentCommands].toSorted(), allCommands.toSorted());
      });
    }
  }

  it('has no English word on the Portuguese page', async () => {
    const page = await context.newPage();
    const words = { en: new Set<string>(), pt: new Set<string>() };
    for (const { tab, events } of SCENES) {
      await show(page, events, `lang=en&tab=${tab}`);
      await page.getByRole('button', { name: 'Write …' }).click();
      for (const language of LANGUAGES) {
        if (language === 'pt') await page.getByRole('button', { name: /^PT/ }).click();
        // The form suggests its key in the language in which it is opened.
        await page.locator('[aria-labelledby="actions-data"] button').first().dblclick();
        for (const word of await readWords(page)) words[language].add(word);
      }
    }

    assert.deepEqual([...words.pt.intersection(words.en).difference(WORDS_OF_BOTH_LANGUAGES)], []);
  });

  for (const [theme, language, screen, sceneNames] of [
    ['dark', 'en', SCREENS.at(-1) ?? PHONE, ['split', 'outage', 'lattice', 'limits', 'audited']],
    ['light', 'pt', PHONE, ['outage', 'lattice', 'table', 'taken-over', 'inconclusive']],
  ] as const) {
    it(`has nothing that axe complains of: ${theme}, ${language}`, async () => {
      const page = await context.newPage();
      await page.setViewportSize(screen);
      for (const { name, tab, events } of SCENES.filter((scene) =>
        sceneNames.some((one) => one === scene.name),
      )) {
        await show(page, events, `lang=${language}&theme=${theme}&tab=${tab}`);
        assert.deepEqual(await listAccessibilityProblems(page), [], name);
      }
    });
  }

  it('shows the same count in the caption and the chart, and keeps it while the next ledger pays', async () => {
    const page = await show(await context.newPage(), AUDITED);
    assert.match(await page.locator('.tour').innerText(), /16,027 settled payments/);
    assert.match(
      await page.locator('.traffic').innerText(),
      /^Audited ledger\s+16,027\s+settled\s+1,234\s+late/,
    );

    room.apply(...SITE_LOST.slice(-2, -1));
    await page.locator('.traffic').getByText('Payments', { exact: true }).waitFor();
    assert.match(await page.locator('.figures').innerText(), /\b20\s+settled\s+0\s+late/);
  });

  it('says the same in the header and in the sentence when a site does not pay', async () => {
    const page = await show(await context.newPage(), OUTAGE);
    assert.equal(await page.locator('.standing strong').innerText(), 'No site pays');
    assert.match(await page.locator('.now').innerText(), /^No site pays/);

    await show(page, SITE_LOST);
    assert.equal(await page.locator('.standing strong').innerText(), 'North does not pay');
    assert.match(await page.locator('.now').innerText(), /^The north is destroyed/);
  });

  it('leaves the takeover to the visitor, without a caption, after the tour was stopped', async () => {
    const stoppedTour = createTourEvent('destroy', 'pass', { isRunning: false });
    const page = await show(await context.newPage(), [...SITE_LOST, stoppedTour], 'lang=en&tab=drill');
    assert.equal(await page.locator('.tour').count(), 0);
    assert.ok(await page.getByRole('button', { name: 'Take over' }).isEnabled());
  });

  it('sends commands again after a restart of the demo', async () => {
    const page = await show(await context.newPage(), STEADY);
    await room.stop();
    try {
      await page.locator('.room.is-stale').waitFor();
      assert.deepEqual(await listAccessibilityProblems(page), []);
    } finally {
      await room.start();
    }
    assert.equal(await press(page, 'Cut between sites'), 200);
  });

  it("explains each failure of a command in the page's language", async () => {
    const page = await show(await context.newPage(), STEADY, 'lang=pt');
    const waitForAlert = (text: string): Promise<void> => page.getByRole('alert').getByText(text).waitFor();

    room.commandError = new Error('the lab is on fire');
    await press(page, 'Separar os sites');
    await waitForAlert(PORTUGUESE.commandFailures.crashed);

    await page.getByRole('button', { name: 'Escrever …' }).click();
    await page.getByLabel('Chave').fill('€'.repeat(200));
    await page.getByLabel('Valor').fill('1');
    await page.keyboard.press('Enter');
    await waitForAlert(PORTUGUESE.commandFailures.invalid);

    await page.route('**/room/command', (route) => route.abort());
    await page.getByRole('button', { name: 'Separar os sites' }).click();
    await waitForAlert(PORTUGUESE.commandFailures.unreachable);
  });

  it('closes an error by itself, although the page keeps rendering', async () => {
    const page = await show(await context.newPage(), STEADY);
    room.commandError = new RoomRefusal('This cut is already active.', 'Este corte já está em vigor.');
    await press(page, 'P2P');
    await page.getByText('This cut is already active.').waitFor();
    await page.locator('.toast').waitFor({ state: 'detached' });
  });

  it('keeps the tab, the language and the theme after a reload, whatever the first address said', async () => {
    const page = await show(await context.newPage(), SITE_LOST, 'lang=pt&theme=dark');
    for (const name of ['Desastre', 'Tema claro', /^EN/]) await page.getByRole('button', { name }).click();
    await page.reload();
    await page.locator('.room').waitFor();
    assert.equal(await page.locator('[data-tab][aria-pressed="true"]').innerText(), 'Disaster drill');
    assert.equal(await page.getByRole('button', { name: 'Dark theme' }).count(), 1);
  });

  it('opens on the tab of the running step of the tour', async () => {
    const page = await show(await context.newPage(), [...SITE_LOST, createTourEvent('takeOver', 'running')]);
    await page.locator('[data-tab="drill"][aria-pressed="true"]').waitFor();
  });

  it('shows the definition of a measure after a tap', async () => {
    const page = await context.newPage();
    await page.setViewportSize(PHONE);
    await show(page, STEADY);
    await page.locator('[data-measure="availability"] dt').getByText('Availability').first().tap();
    await page.getByText(ENGLISH.measures.availability.definition).waitFor();
  });

  it('follows the server and sends commands in a seventh tab', async () => {
    // A browser shares its connections between tabs, so one page with six streams has the effect of six tabs.
    const otherTabs = await show(await context.newPage(), STEADY);
    await otherTabs.evaluate(() => {
      Object.assign(window, { streams: Array.from({ length: 5 }, () => new EventSource('room/events')) });
    });
    const page = await show(await context.newPage(), STEADY);

    room.apply(...OUTAGE.slice(-1));
    await page.locator('.standing').getByText('No site pays').waitFor();
    assert.equal(await press(page, 'Cut between sites'), 200);
  });

  it('shows no motion to those who asked for none', async () => {
    const page = await show(await context.newPage(), OUTAGE, 'lang=en&tab=lattice');
    assert.equal(await page.evaluate(() => document.getAnimations().length), 0);
  });

  async function show(page: Page, events: readonly RoomEvent[], query = 'lang=en'): Promise<Page> {
    room.reset(events);
    await page.goto(`${room.url}?${query}`);
    await page.locator('.room').waitFor();
    return page;
  }

  /** Presses the buttons of all commands, forms and dialogs. Returns the kinds of command that the server has got. */
  async function pressAllButtons(page: Page, language: Language): Promise<ReadonlySet<string>> {
    const texts = TEXTS_BY_LANGUAGE[language];
    const sentCommands = new Set<string>();
    const click = (name: string): Promise<void> =>
      page.getByRole('button', { name, exact: true }).first().click();
    const pressNewCommandButtons = async (selector: string): Promise<void> => {
      for (const button of await page.locator(`${selector} button[aria-busy]:enabled`).elementHandles()) {
        await Promise.all([page.waitForResponse('**/room/command'), button.click()]);
        await page.locator('[aria-busy="true"]').waitFor({ state: 'detached' });
      }
      for (const command of room.commands) sentCommands.add(command.do);
    };

    await show(page, SPLIT, `lang=${language}`);
    await page.locator('.chips button').last().click();
    await pressNewCommandButtons('.room');
    await click(texts.paymentsView.receipt);
    await page.getByRole('dialog').getByRole('button').click();
    await click(texts.closeButton);
    await page.locator('.conflict').waitFor({ state: 'detached' });
    await click(texts.partitionButton);
    await pressNewCommandButtons('.form');
    await click(texts.writeButton);
    await page.getByLabel(texts.value).fill('1');
    await pressNewCommandButtons('.form');
    for (const tab of await page.locator('[data-tab]').all()) await tab.click();
    await click(texts.drill);
    await pressNewCommandButtons('.story-controls');

    for (const events of [SITE_LOST, TAKEN_OVER]) {
      await show(page, events, `lang=${language}&tab=drill`);
      await pressNewCommandButtons('.story-controls');
    }
    await click(texts.drillView.listButton);
    await page.getByRole('dialog').getByRole('button').click();

    room.apply(createTourEvent('cutP2p', 'running'));
    await page.locator('.tour').waitFor();
    await pressNewCommandButtons('.header');
    return sentCommands;
  }
});

/** Presses a button, and returns the status with which the server has responded to its command. */
async function press(page: Page, name: string): Promise<number> {
  const [response] = await Promise.all([
    page.waitForResponse('**/room/command'),
    page.getByRole('button', { name, exact: true }).click(),
  ]);
  return response.status();
}

async function listProblemsOnAllScreens(page: Page, sceneName: string): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const screen of SCREENS) {
    await page.setViewportSize(screen);
    for (const problem of await listLayoutProblems(page))
      problems.push(`${sceneName}, ${screen.width}: ${problem}`);
  }
  return problems;
}

/** Returns the words of at least three letters in the page's texts, labels, tooltips and fields. */
async function readWords(page: Page): Promise<readonly string[]> {
  const texts = await page.evaluate(() =>
    // The button for the language is labelled in the other language.
    [...document.querySelectorAll('.room *:not([aria-label^="EN"], [aria-label^="PT"])')].flatMap(
      (element) => [
        ...[...element.childNodes].filter((node) => node instanceof Text).map(({ data }) => data),
        element.getAttribute('title'),
        element.getAttribute('aria-label'),
        element instanceof HTMLInputElement ? element.value : '',
      ],
    ),
  );
  return (
    texts
      .join(' ')
      .toLowerCase()
      .match(/\p{L}{3,}/gu) ?? []
  );
}
