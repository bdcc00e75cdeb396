/** Checks that a page fits the screens on which it is presented, and that it is accessible. */
import axeCore from 'axe-core';
import type { Page } from 'playwright-core';

export interface Screen {
  readonly width: number;
  readonly height: number;
}

export const PHONE: Screen = { width: 390, height: 844 };
/** A phone, an old projector and a laptop. The browser's toolbars take a part of each height. */
export const SCREENS: readonly Screen[] = [PHONE, { width: 1024, height: 680 }, { width: 1366, height: 650 }];

/**
 * Describes what does not fit into the control room's window. On a phone, the page may scroll down. On other screens,
 * the header, the story, the measures and the buttons for faults must be visible without any scrolling.
 */
export function listLayoutProblems(page: Page): Promise<readonly string[]> {
  return page.evaluate(async (phoneWidth) => {
    // The graph and the chart learn of a new size in one frame, and are drawn again by the next.
    for (let frame = 0; frame < 2; frame += 1) await new Promise(requestAnimationFrame);

    const isPhone = innerWidth <= phoneWidth;
    const describe = (element: Element): string =>
      `${element.localName}.${element.className} "${element.textContent.slice(0, 40)}"`;
    const findAll = (selector: string): Element[] =>
      [...document.querySelectorAll(selector)].filter((element) => element.checkVisibility());
    const isCovered = (element: Element): boolean => {
      const { left, right, top, bottom } = element.getBoundingClientRect();
      const x = (left + right) / 2;
      return [top + 2, bottom - 2].some((y) => !element.contains(document.elementFromPoint(x, y)));
    };

    const tooWide = findAll('html, .header, .panel, .story, .site, .tour, .measures dl > div').filter(
      (element) => element.scrollWidth > element.clientWidth + 1,
    );
    const tooHigh = findAll('html, .stage, .story, .measures, .traffic, .log').filter(
      (element) => !isPhone && element.scrollHeight > element.clientHeight + 1,
    );
    const hidden = findAll(':is(.header, .stage-head, .story, .actions, .fault) button').filter(
      (element) => !isPhone && isCovered(element),
    );
    return [
      ...tooWide.map(
        (element) => `${element.scrollWidth - element.clientWidth} px too wide: ${describe(element)}`,
      ),
      ...tooHigh.map(
        (element) => `${element.scrollHeight - element.clientHeight} px too high: ${describe(element)}`,
      ),
      ...hidden.map((element) => `hidden: ${describe(element)}`),
    ];
  }, PHONE.width);
}

/** Describes the parts of a report that need scrolling sideways, and the charts that are too small to read. */
export function listReportLayoutProblems(page: Page): Promise<readonly string[]> {
  return page.evaluate(() => {
    const minChartScale = 0.8;
    const tooWide = [...document.querySelectorAll('html, section, .wide, .verdict')].filter(
      (element) => element.scrollWidth > element.clientWidth + 1,
    );
    const tooSmall = [...document.querySelectorAll('svg')].filter(
      (chart) => chart.checkVisibility() && chart.clientWidth < minChartScale * chart.viewBox.baseVal.width,
    );
    return [
      ...tooWide.map((element) => `too wide: ${element.textContent.replaceAll(/\s+/g, ' ').slice(0, 60)}`),
      ...tooSmall.map((chart) => `too small: ${chart.classList.value}`),
    ];
  });
}

/** Returns the complaints of axe. Its source is evaluated, because the pages' policies forbid adding a script. */
export async function listAccessibilityProblems(page: Page): Promise<readonly string[]> {
  await page.evaluate(axeCore.source);
  // Half-way through a transition, a button has colours that nobody chose.
  const { violations } = await page.evaluate<axeCore.AxeResults>(`
    for (const one of document.getAnimations()) if (one instanceof CSSTransition) one.finish();
    axe.run({ resultTypes: ['violations'] });`);
  return violations.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) => `${id}: ${html.slice(0, 160)} ${failureSummary ?? ''}`),
  );
}
