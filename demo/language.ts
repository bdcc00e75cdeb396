/** The two languages of our readers. */
export type Language = 'en' | 'pt';

/** The language for a POSIX locale name (`pt_BR.UTF-8`). English is the default. */
export function languageOf(locale: string | undefined): Language {
  return /^pt([_.@-]|$)/i.test(locale ?? '') ? 'pt' : 'en';
}
