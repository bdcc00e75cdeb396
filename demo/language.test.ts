import { getLanguageForLocale } from './language.ts';

it.each([
  ['pt_BR.UTF-8', 'pt'],
  ['pt', 'pt'],
  ['pt-PT', 'pt'],
  ['en_US.UTF-8', 'en'],
  ['ptx', 'en'],
  ['C', 'en'],
  [undefined, 'en'],
])('the language of the locale %s is %s', (locale, language) => {
  expect(getLanguageForLocale(locale)).toBe(language);
});
