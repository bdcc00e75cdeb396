/**
 * The JavaScript that is embedded in every HTML report and runs in the browser. It has three tasks:
 *
 * - It selects the language of the page. The initial language comes from the query parameter `lang` or from the
 *   browser, and each button with the attribute `data-language` switches to the language in that attribute. The
 *   parameter carries the choice through a reload, and through the links to other reports.
 * - It shows a cursor with the time under the pointer in each timeline chart (`svg.lanes`). A chart's data attributes
 *   give its time range in ms (`from`, `to`) and the corresponding x coordinates (`left`, `right`). `showCursor` clamps
 *   a time to that range, and maps it linearly to an x coordinate. The `pointermove` listener does the reverse, after
 *   it has converted the pointer's position from screen pixels to the chart's coordinates.
 * - It handles the buttons with the class `jump`, each of which stands for a moment of the run. A click moves the
 *   cursor to the time in the button's `data-at`, and scrolls to the chart. Scrolling is not animated if the user
 *   prefers reduced motion.
 *
 * The script only reads numbers and sets attributes. It never handles text from a run, so a run cannot inject code
 * through it.
 */
export const REPORT_SCRIPT = `
const page = document.documentElement;
const setLanguage = (language) => {
  page.dataset.lang = language;
  page.lang = language;
  for (const button of document.querySelectorAll('[data-language]'))
    button.setAttribute('aria-pressed', String(button.dataset.language === language));
  for (const link of document.querySelectorAll('a[href*=".html"]'))
    link.setAttribute('href', link.getAttribute('href').replace(/(\\?[^#]*)?(?=#|$)/, '?lang=' + language));
};
const preferredLanguage = new URLSearchParams(location.search).get('lang') ?? navigator.language ?? 'en';
setLanguage(preferredLanguage.toLowerCase().startsWith('pt') ? 'pt-BR' : 'en');
for (const button of document.querySelectorAll('[data-language]'))
  button.addEventListener('click', () => {
    setLanguage(button.dataset.language);
    history.replaceState(null, '', '?lang=' + button.dataset.language + location.hash);
  });

for (const chart of document.querySelectorAll('svg.lanes')) {
  const cursor = chart.querySelector('.cursor');
  const numericAttributes = Object.entries(chart.dataset).map(([name, text]) => [name, Number(text)]);
  const { from, to, left, right } = Object.fromEntries(numericAttributes);
  const showCursor = (timeMs) => {
    const x = left + ((Math.min(Math.max(timeMs, from), to) - from) / (to - from)) * (right - left);
    cursor.setAttribute('transform', 'translate(' + x + ' 0)');
    cursor.setAttribute('visibility', 'visible');
    cursor.querySelector('text').textContent = (timeMs / 1000).toFixed(2) + ' s';
  };
  chart.addEventListener('pointermove', (event) => {
    const bounds = chart.getBoundingClientRect();
    const x = ((event.clientX - bounds.left) / bounds.width) * chart.viewBox.baseVal.width;
    if (x >= left && x <= right) showCursor(from + ((x - left) / (right - left)) * (to - from));
  });
  for (const button of document.querySelectorAll('button.jump')) button.addEventListener('click', () => {
    const timeMs = Number(button.dataset.at);
    if (timeMs < from || timeMs > to || !chart.checkVisibility()) return;
    showCursor(timeMs);
    const prefersReducedMotion = matchMedia('(prefers-reduced-motion: reduce)').matches;
    chart.scrollIntoView({ block: 'center', behavior: prefersReducedMotion ? 'auto' : 'smooth' });
  });
}
`;
