/**
 * Finds log messages that a page quotes in backticks but that are not in the node's source. A quote counts as a message
 * if it has three words or more and is not a command. `…`, `N` and numbers are placeholders.
 */
const COMMAND = /^(\/|GET |docker |npm |npx |aethel |strace |up |prune |rm |[A-Z_]+=)/;
const VARYING = /…|\bN\b|\d+/;
const PIECE_MIN = 8;

/** @param source text of the node's source files */
export function unknownQuotes(page: string, source: string): readonly string[] {
  const said = source.replaceAll(/['`]\s*\+\s*['`]/g, '').replaceAll(/\$\{[^}]*\}/g, '');
  const isSaid = (quote: string): boolean =>
    quote
      .split(VARYING)
      .map((piece) => piece.trim())
      .every((piece) => piece.length < PIECE_MIN || said.includes(piece));
  return quotesOf(page).filter((quote) => !isSaid(quote));
}

function quotesOf(page: string): readonly string[] {
  // A quote may continue on the next line, but not in the next paragraph or row.
  const paragraphs = page.replaceAll(/^```[^]*?^```/gm, '').split(/\n\n|\n(?=\|)/);
  const quotes = paragraphs.flatMap((text) =>
    text
      .replaceAll(/\s+/g, ' ')
      .split('`')
      .filter((_, i) => i % 2 === 1),
  );
  return quotes.filter((quote) => quote.split(' ').length > 2 && !COMMAND.test(quote));
}
