/**
 * Formats numbers, amounts of money and durations in the reader's language, for the demo's page and terminal output.
 */
import type { Language } from '../language.ts';

const LOCALES: Readonly<Record<Language, string>> = { en: 'en-GB', pt: 'pt-BR' };
/** The real (plural: reais) is the currency of Brazil. */
const CENTS_PER_REAL = 100;

export interface NumberFormatter {
  readonly formatCount: (value: number) => string;
  /** Formats a number with one decimal place. */
  readonly formatRate: (value: number) => string;
  /** Formats an amount in cents as Brazilian reais, with the currency sign. */
  readonly formatMoney: (cents: number) => string;
  /** Formats an amount in cents as Brazilian reais, without the currency sign. */
  readonly formatAmount: (cents: number) => string;
  /** Formats a share from 0 to 1 as a percentage with up to two decimal places. */
  readonly formatPercent: (share: number) => string;
  /** Formats milliseconds since the epoch as a date and a time in the reader's time zone. */
  readonly formatDateTime: (epochMs: number) => string;
  /** Formats a duration in a suitable unit, such as `410 ms`, `12.3 s`, `1:02 min` or `1:02:03 h`. */
  readonly formatDuration: (ms: number) => string;
  /** Formats an elapsed time as minutes and seconds, such as `00:12`. */
  readonly formatElapsedTime: (ms: number) => string;
}

export function createNumberFormatter(language: Language): NumberFormatter {
  const locale = LOCALES[language];
  const defaultFormat = new Intl.NumberFormat(locale);
  const noDecimalsFormat = createDecimalFormat(locale, 0);
  const oneDecimalFormat = createDecimalFormat(locale, 1);
  const twoDecimalsFormat = createDecimalFormat(locale, 2);
  const currencyFormat = new Intl.NumberFormat(locale, { style: 'currency', currency: 'BRL' });
  const percentFormat = new Intl.NumberFormat(locale, { style: 'percent', maximumFractionDigits: 2 });
  const dateTimeFormat = new Intl.DateTimeFormat(locale, { dateStyle: 'medium', timeStyle: 'long' });

  return {
    formatCount: (value) => defaultFormat.format(value),
    formatRate: (value) => oneDecimalFormat.format(value),
    formatMoney: (cents) => currencyFormat.format(cents / CENTS_PER_REAL),
    formatAmount: (cents) => twoDecimalsFormat.format(cents / CENTS_PER_REAL),
    formatPercent: (share) => percentFormat.format(share),
    formatDateTime: (epochMs) => dateTimeFormat.format(epochMs),
    formatDuration: (ms) => {
      if (ms < 1000) return `${noDecimalsFormat.format(ms)} ms`;
      if (ms < 10_000) return `${twoDecimalsFormat.format(ms / 1000)} s`;
      if (ms < 60_000) return `${oneDecimalFormat.format(ms / 1000)} s`;

      const seconds = Math.floor(ms / 1000);
      const minutes = Math.floor(seconds / 60);
      if (minutes < 60) return `${minutes}:${padToTwoDigits(seconds % 60)} min`;

      const hours = Math.floor(minutes / 60);
      return `${hours}:${padToTwoDigits(minutes % 60)}:${padToTwoDigits(seconds % 60)} h`;
    },
    formatElapsedTime: (ms) => {
      const seconds = Math.max(0, Math.floor(ms / 1000));
      const minutes = Math.floor(seconds / 60);
      return `${padToTwoDigits(minutes)}:${padToTwoDigits(seconds % 60)}`;
    },
  };
}

function createDecimalFormat(locale: string, decimalPlaces: number): Intl.NumberFormat {
  return new Intl.NumberFormat(locale, {
    minimumFractionDigits: decimalPlaces,
    maximumFractionDigits: decimalPlaces,
  });
}

function padToTwoDigits(value: number): string {
  return String(value).padStart(2, '0');
}
