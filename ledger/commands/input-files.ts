/**
 * Reads the files that a user names on the ledger's command line: exports (the output of `GET /export`), archive
 * directories, and the payers' receipts.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { readArchivedLines } from '../archive.ts';
import { describeInvalidReceipt, verifyReceiptsInText } from '../receipt-files.ts';
import { tryParseJson, type LedgerSigner, type ProvenDecision } from '../signer.ts';
import { EXIT_CODES, readFileOrStdin } from './shared.ts';

/** Divides the paths into archive directories and export files, and reads the exports. */
export function readSources(sources: readonly string[], signer: LedgerSigner) {
  const archiveDirectories = sources.filter(isDirectory);
  const exportFiles = sources.filter((path) => !archiveDirectories.includes(path));
  return { archiveDirectories, siteExports: exportFiles.map((file) => readExport(file, signer)) };
}

/** Yields the stored entries of a site as lines of JSON, first from the archives and then from the exports. */
export function* readChainLines(
  site: string,
  archiveDirectories: readonly string[],
  siteExports: readonly ReturnType<typeof readExport>[],
): Generator<string> {
  yield* readArchivedLines(archiveDirectories.filter(existsSync), site);
  for (const { head, entryLines } of siteExports) {
    if (head.site === site) yield* entryLines;
  }
}

/** Reads the receipts in a file. The process exits unless there is at least one receipt, and all receipts are valid. */
export function readReceiptsOrExit(file: string, signer: LedgerSigner): readonly ProvenDecision[] {
  const receipts = [...verifyReceiptsInText(readFileOrStdin(file), signer)];
  const validReceipts = receipts.filter((receipt) => receipt !== null);
  if (validReceipts.length > 0 && validReceipts.length === receipts.length) return validReceipts;

  console.log(describeInvalidReceipt(file, signer));
  process.exit(EXIT_CODES.violation);
}

/** Reads the valid receipts in the files. An invalid receipt is reported and sets the exit code, but hides no other. */
export async function readValidReceipts(
  files: readonly string[],
  signer: LedgerSigner,
): Promise<readonly ProvenDecision[]> {
  const receipts: ProvenDecision[] = [];
  for (const file of files) {
    let hasInvalidReceipt = false;
    for (const receipt of verifyReceiptsInText(readFileOrStdin(file), signer)) {
      if (receipt === null) hasInvalidReceipt = true;
      else receipts.push(receipt);
      // The process may be serving payments.
      await yieldToEventLoop();
    }

    if (!hasInvalidReceipt) continue;
    console.log(describeInvalidReceipt(file, signer));
    process.exitCode = EXIT_CODES.violation;
  }
  return receipts;
}

/** Replaces each directory among the paths with the files in it and below it. */
export function listReceiptFiles(paths: readonly string[]): readonly string[] {
  return paths.flatMap((path) => {
    if (!isDirectory(path)) return [path];

    const items = readdirSync(path, { recursive: true, withFileTypes: true });
    return items.filter((item) => !item.isDirectory()).map((item) => join(item.parentPath, item.name));
  });
}

/**
 * Reads the output of `GET /export`. Its first line, the head, is the site's signed statement of where its chain ends.
 */
function readExport(file: string, signer: LedgerSigner) {
  const [firstLine = '', ...entryLines] = readFileOrStdin(file).split('\n');
  const head = signer.verifyHead(tryParseJson(firstLine));
  if (head === null)
    throw new Error(
      `${file} is not an export of this ledger: its first line has no valid signature. ` +
        'Pass the unmodified output of GET /export, and check that --dir belongs to the same ledger.',
    );

  return { head, entryLines };
}

/** @throws If the path does not exist. The path `-` stands for standard input. */
function isDirectory(path: string): boolean {
  return path !== '-' && statSync(path).isDirectory();
}
