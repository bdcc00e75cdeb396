/**
 * Finds log messages that a page of the documentation quotes in backticks, but that do not occur in the node's source
 * code. The check of the documents (main.ts) uses this file to notice when a message has been reworded.
 *
 * A quote counts as a log message if it has at least three words and is not a command. In a quote, `…`, `N` and numbers
 * stand for the parts of the message that vary.
 */

/** Matches the beginning of a quote that is a path, a request, a shell command or a setting, and not a log message. */
const COMMAND_PATTERN = /^(\/|GET |docker |npm |npx |aethel |strace |up |prune |rm |[A-Z_]+=)/;
const PLACEHOLDER_PATTERN = /…|\bN\b|\d+/;
const CODE_BLOCK_PATTERN = /^```[^]*?^```/gm;
/** Matches the `+` between two string literals in source code, together with the quotation marks around it. */
const CONCATENATION_PATTERN = /['`]\s*\+\s*['`]/g;
/** Matches an expression inside a template literal. */
const INTERPOLATION_PATTERN = /\$\{[^}]*\}/g;
const MIN_MESSAGE_WORDS = 3;
/** The text between two placeholders is searched for only if it has at least this many characters. */
const MIN_FRAGMENT_LENGTH = 8;

/**
 * Returns the quoted log messages that the source code does not contain.
 *
 * @param page the Markdown text of a page
 * @param source the text of all of the node's source files
 */
export function listUnknownQuotes(page: string, source: string): readonly string[] {
  // Joining concatenated strings and removing interpolations leaves the fixed text of each message.
  const searchableSource = source.replaceAll(CONCATENATION_PATTERN, '').replaceAll(INTERPOLATION_PATTERN, '');

  const isInSource = (quote: string): boolean => {
    const fragments = quote.split(PLACEHOLDER_PATTERN).map((fragment) => fragment.trim());
    const longFragments = fragments.filter((fragment) => fragment.length >= MIN_FRAGMENT_LENGTH);
    return longFragments.every((fragment) => searchableSource.includes(fragment));
  };
  return listQuotedMessages(page).filter((quote) => !isInSource(quote));
}

function listQuotedMessages(page: string): readonly string[] {
  const prose = page.replaceAll(CODE_BLOCK_PATTERN, '');
  // A quote may continue on the next line, but not in the next paragraph or in the next row of a table.
  const paragraphs = prose.split(/\n\n|\n(?=\|)/);

  const quotes = paragraphs.flatMap(listTextsInBackticks);
  return quotes.filter(
    (quote) => quote.split(' ').length >= MIN_MESSAGE_WORDS && !COMMAND_PATTERN.test(quote),
  );
}

function listTextsInBackticks(paragraph: string): readonly string[] {
  const singleLine = paragraph.replaceAll(/\s+/g, ' ');
  // After the split, every second segment is a text that stood between two backticks.
  return singleLine.split('`').filter((_, index) => index % 2 === 1);
}
