/** The fenced blocks of a Markdown page, for tests that run or save them. */
const HEADING_OR_BLOCK = /^#+ (.*)|^ *```(\S*) *(.*)\n([^]*?)^ *```/gm;
const FILE_NAME = /^(?:#|\/\/) ([\w./-]+\.\w+)\n/;

export interface Block {
  /** the last heading above it */
  readonly section: string;
  readonly language: string;
  /** what follows the language on the opening line; readers do not see it */
  readonly remark: string;
  readonly body: string;
  /** set if the first line is a comment with a file name */
  readonly file: string | undefined;
}

export function blocksOf(markdown: string): readonly Block[] {
  const blocks: Block[] = [];
  let section = '';
  for (const [, heading, language = '', remark = '', body = ''] of markdown.matchAll(HEADING_OR_BLOCK))
    if (heading === undefined)
      blocks.push({ section, language, remark, body, file: FILE_NAME.exec(body)?.[1] });
    else section = heading;
  return blocks;
}
