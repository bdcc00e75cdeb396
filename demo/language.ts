/** Chooses the language of the demo's web page and terminal output, which is English or Portuguese. */

export type Language = 'en' | 'pt';

/** Matches `pt` alone or followed by a separator, as in `pt_BR.UTF-8` or `pt-BR`. */
const PORTUGUESE_LOCALE = /^pt([_.@-]|$)/i;

/** Returns the language for a locale name such as `pt_BR.UTF-8`. English is the default. */
export function getLanguageForLocale(locale: string | undefined): Language {
  return PORTUGUESE_LOCALE.test(locale ?? '') ? 'pt' : 'en';
}
