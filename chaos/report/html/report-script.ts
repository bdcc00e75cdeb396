/**
 * The JavaScript that is embedded in every HTML report and runs in the browser. It has three tasks:
 *
 * - It selects the language of the page. The initial language comes from the query parameter `lang` or from the
 *   browser, and each button with the attribute `data-speak` switches to the language in that attribute.
 * - It shows a cursor with the time under the pointer in each timeline chart (`svg.lanes`). A chart's data attributes
 *   give its time range in ms (`from`, `to`) and the corresponding x coordinates (`left`, `right`).
 * - When the user clicks a button with the class `jump`, such as a violation, it moves the cursor to the time in the
 *   button's `data-at` and scrolls to the chart. Scrolling is not animated if the user prefers reduced motion.
 *
 * The script only reads numbers and sets attributes. It never handles text from a run, so a run cannot inject code
 * through it.
 */
export const REPORT_SCRIPT = `
const page = document.documentElement;
const speak = (language) => {
  page.dataset.lang = language;
  page.lang = language;
  for (const button of document.querySelectorAll('[data-speak]'))
    button.setAttribute('aria-pressed', String(button.dataset.speak === language));
};
const asked = new URLSearchParams(location.search).get('lang') ?? navigator.language ?? 'en';
speak(asked.toLowerCase().startsWith('pt') ? 'pt-BR' : 'en');
for (const button of document.querySelectorAll('[data-speak]'))
  button.addEventListener('click', () => speak(button.dataset.speak));

for (const lanes of document.querySelectorAll('svg.lanes')) {
  const cursor = lanes.querySelector('.cursor');
  const numbers = Object.entries(lanes.dataset).map(([name, text]) => [name, Number(text)]);
  const { from, to, left, right } = Object.fromEntries(numbers);
  const show = (at) => {
    const x = left + ((Math.min(Math.max(at, from), to) - from) / (to - from)) * (right - left);
    cursor.setAttribute('transform', 'translate(' + x + ' 0)');
    cursor.setAttribute('visibility', 'visible');
    cursor.querySelector('text').textContent = (at / 1000).toFixed(2) + ' s';
  };
  lanes.addEventListener('pointermove', (event) => {
    const box = lanes.getBoundingClientRect();
    const x = ((event.clientX - box.left) / box.width) * lanes.viewBox.baseVal.width;
    if (x >= left && x <= right) show(from + ((x - left) / (right - left)) * (to - from));
  });
  for (const jump of document.querySelectorAll('button.jump')) jump.addEventListener('click', () => {
    const at = Number(jump.dataset.at);
    if (at < from || at > to) return;
    show(at);
    const isCalm = matchMedia('(prefers-reduced-motion: reduce)').matches;
    lanes.scrollIntoView({ block: 'center', behavior: isCalm ? 'auto' : 'smooth' });
  });
}
`;
