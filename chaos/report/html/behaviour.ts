/**
 * The script of a report. It switches the language, shows the time under the pointer, and marks the moment of a clicked
 * violation on the timeline. It reads numbers and sets attributes only; no text of the run passes through it.
 */
export const BEHAVIOUR = `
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
