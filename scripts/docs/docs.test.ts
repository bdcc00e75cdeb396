import { deadLinks, goneFiles } from './links.ts';
import { mapProblems } from './map.ts';
import { unknownQuotes } from './quotes.ts';
import { wideLines } from './widths.ts';

describe('the checks of the documents', () => {
  it('find links to files and headings that do not exist', () => {
    const files = {
      'README.md':
        '[a](docs/A.md) [b](docs/A.md#what-it-is) [c](docs/B.md) [d](docs/A.md#gone) [e](docs/) [f](https://x.org)',
      'docs/A.md': '# What it is?\n[up](../README.md) [here](#what-it-is)\n```\n[code](nowhere)\n```',
    };
    expect(deadLinks(Object.keys(files), reader(files))).toEqual([
      'README.md: dead link docs/B.md',
      'README.md: dead link docs/A.md#gone',
    ]);
  });

  it('find names of source files that are gone', () => {
    const files = {
      'docs/A.md': '`node/main.ts`, `main.ts`, `x.test.ts`, `old/main.ts`',
      'node/main.ts': '',
    };
    expect(goneFiles(Object.keys(files), reader(files))).toEqual(['docs/A.md: old/main.ts is gone']);
  });

  it('find mentions of pages and ADRs that do not exist, in any text file', () => {
    const files = {
      'docs/adr/0002-disk.md': '',
      'docs/A.md': 'ADR 2 and 20',
      'a.ts': '/** ../docs/A.md, A.md, *.md, https://x.org/B.md, ../old/A.md (ADR\n * 7). */',
      'b.yml': '# See B.pt-BR.md (ADR 2, 9).',
      'c.png': '\0 B.md',
    };
    expect(goneFiles(Object.keys(files), reader(files))).toEqual([
      'docs/A.md: ADR 20 is gone',
      'a.ts: old/A.md is gone',
      'a.ts: ADR 7 is gone',
      'b.yml: B.pt-BR.md is gone',
      'b.yml: ADR 9 is gone',
    ]);
  });

  it('find folders that the map lacks, and those that are gone', () => {
    const page = '## Map\n\n```\nnode/      a node\n  http/    its API\nold/       gone\n```\n';
    expect(mapProblems(page, ['node/main.ts', 'node/http/app.ts', 'node/lungs/p2p/lung.ts'])).toEqual([
      'the map lacks node/lungs/',
      'the map names old/, which is gone',
    ]);
  });

  it('find log messages that nobody says', () => {
    const source = "log.warn(`member ${id} ` + 'is away for a while');";
    const page =
      'It says `member … is away for a\nwhile`, `member … is back again`, never `docker compose up`.';
    expect(unknownQuotes(page, source)).toEqual(['member … is back again']);
  });

  it('find lines above 120 characters, but not tables and URLs', () => {
    const wide = 'x'.repeat(121);
    const files = {
      'a.ts': `short\n${wide}`,
      'b.md': `| ${wide} |\nhttps://${wide}`,
      'docs/reference/http.md': wide,
    };
    expect(wideLines(Object.keys(files), reader(files))).toEqual(['a.ts:2: above 120 characters']);
  });
});

function reader(files: Readonly<Record<string, string>>): (file: string) => string {
  return (file) => files[file] ?? '';
}
