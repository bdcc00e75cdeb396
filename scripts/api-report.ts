/**
 * Implements `npm run api-report`, which writes or checks the reports in chaos/api-reports. A report lists every
 * declaration that one entry point of the chaos lab's package makes public, so that every change to the API shows up in
 * a diff. API Extractor generates the reports.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { CompilerState, Extractor, ExtractorConfig, ExtractorLogLevel } from '@microsoft/api-extractor';
import { Command } from 'commander';
import { compileTypeScript, ROOT } from './packing.ts';

/** Maps the name of each report to the declaration file of its entry point. */
const ENTRY_POINTS = {
  index: 'api/index.d.ts',
  jest: 'api/jest.d.ts',
  plugin: 'plugin.d.ts',
  docker: 'docker.d.ts',
};
const PACKAGE_DIRECTORY = path.join(ROOT, 'chaos');
const REPORTS_DIRECTORY = path.join(PACKAGE_DIRECTORY, 'api-reports');
/**
 * Matches one declaration in a report, and captures the keyword `export` (if present), the kind and the name. The match
 * ends before the next blank line or `export {` statement.
 *
 * API Extractor appends a suffix such as `_2` to a name that it has seen before. The captured name excludes that
 * suffix.
 */
const DECLARATION_PATTERN =
  /^(export )?(?:abstract )?(class|const|function|interface|type) (\w+?)(?:_\d+)?\b[^]*?(?=\n\n|\nexport \{)/gm;
/** Matches the public name in a statement such as `export { Name_2 as Name }`. */
const EXPORTED_ALIAS_PATTERN = /(?<=^export \{ \w+ as )\w+/gm;

/** A top-level declaration in a report. */
interface ReportDeclaration {
  /** The whole source text of the declaration. */
  readonly text: string;
  readonly isExported: boolean;
  /** The keyword that introduces the declaration, such as `class` or `type`. */
  readonly kind: string;
  readonly name: string;
}

const command = new Command('npm run api-report --')
  .description('Writes the reports of the public API of aethel-chaos to chaos/api-reports.')
  .option('--check', 'change nothing, and exit with 1 if a report is not current')
  .parse();
const isCheckOnly = command.opts<{ check?: true }>().check === true;

// The compiled declarations must be inside the package. Otherwise, API Extractor would treat them as declarations of
// another package.
const temporaryDirectory = path.join(PACKAGE_DIRECTORY, 'dist');
rmSync(temporaryDirectory, { recursive: true, force: true });
try {
  await compileTypeScript('scripts/lab.tsconfig.json', temporaryDirectory);
  const problems = [...extractReports(temporaryDirectory), ...findAmbiguousNames()];
  if (problems.length > 0) {
    console.log(problems.join('\n'));
    process.exitCode = 1;
  } else {
    console.log('The reports of the API are current.');
  }
} finally {
  rmSync(temporaryDirectory, { recursive: true, force: true });
}

/**
 * Runs API Extractor on every entry point. The reports are rewritten, or only compared if `--check` was given.
 *
 * @returns one message for each report that is outdated or cannot be generated
 */
function extractReports(declarationsDirectory: string): readonly string[] {
  const entryPointFiles = Object.values(ENTRY_POINTS).map((file) => path.join(declarationsDirectory, file));
  const problems: string[] = [];
  // All entry points share one compiler state, so that the declarations are analysed only once.
  let compilerState: CompilerState | undefined;

  for (const [name, file] of Object.entries(ENTRY_POINTS)) {
    const config = createExtractorConfig(name, path.join(declarationsDirectory, file), declarationsDirectory);
    compilerState ??= CompilerState.create(config, { additionalEntryPoints: entryPointFiles });

    // In a "local build", API Extractor overwrites an outdated report and does not fail.
    const { succeeded } = Extractor.invoke(config, { compilerState, localBuild: !isCheckOnly });
    if (!succeeded)
      problems.push(`The report of the entry point ${name} is not current: run npm run api-report`);
  }
  return problems;
}

function createExtractorConfig(
  reportName: string,
  entryPoint: string,
  declarationsDirectory: string,
): ExtractorConfig {
  const compilerOptions = {
    target: 'es2024',
    module: 'preserve',
    types: ['node', 'jest'],
    skipLibCheck: true,
    allowImportingTsExtensions: true,
    noEmit: true,
  };
  const ignoreAllMessages = { default: { logLevel: ExtractorLogLevel.None } };

  return ExtractorConfig.prepare({
    configObjectFullPath: undefined,
    packageJsonFullPath: path.join(PACKAGE_DIRECTORY, 'package.json'),
    configObject: {
      projectFolder: PACKAGE_DIRECTORY,
      mainEntryPointFilePath: entryPoint,
      newlineKind: 'lf',
      compiler: { overrideTsconfig: { compilerOptions, files: [entryPoint] } },
      apiReport: {
        enabled: true,
        reportFileName: reportName,
        reportFolder: REPORTS_DIRECTORY,
        reportTempFolder: declarationsDirectory,
        // The report also shows types that are not exported, because they are part of the signatures that use them.
        includeForgottenExports: true,
      },
      messages: { extractorMessageReporting: ignoreAllMessages, tsdocMessageReporting: ignoreAllMessages },
    },
  });
}

/**
 * Returns one message for each ambiguous name. An exported name is ambiguous if two entry points export it, or if the
 * API contains two different types with that name.
 */
function findAmbiguousNames(): readonly string[] {
  const reports = readdirSync(REPORTS_DIRECTORY).map((file) =>
    readFileSync(path.join(REPORTS_DIRECTORY, file), 'utf8'),
  );
  // A relative import in a report would hide a declaration from the checks below.
  for (const report of reports)
    assert.doesNotMatch(
      report,
      /from '\./,
      'An API report imports a declaration by a relative path instead of showing it.',
    );

  const exportedNames = reports.flatMap(listExportedNames);
  console.log(`aethel-chaos exports ${exportedNames.length} names.`);

  const types = reports
    .flatMap(parseDeclarations)
    .filter(({ kind }) => kind !== 'const' && kind !== 'function');
  const ambiguousNames = exportedNames.filter((name, index) => {
    const isRepeatedExport = exportedNames.indexOf(name) < index;
    return isRepeatedExport || countDistinctDefinitions(name, types) > 1;
  });
  return ambiguousNames.map(
    (name) => `The name ${name} has two meanings or two exports in the API: rename or remove one`,
  );
}

/**
 * Counts the different definitions of a type name. Several reports may show the same definition, so the comparison
 * ignores the keyword `export` and suffixes such as `_2`.
 */
function countDistinctDefinitions(name: string, types: readonly ReportDeclaration[]): number {
  const definitions = types
    .filter((type) => type.name === name)
    .map((type) => type.text.replaceAll(/^export |(?<=[a-z])_\d+\b/g, ''));
  return new Set(definitions).size;
}

/** Lists the names that a report exports. A name that a zod schema shares with its type is listed only once. */
function listExportedNames(report: string): readonly string[] {
  const exportedDeclarations = parseDeclarations(report).filter(({ isExported }) => isExported);
  const declaredNames = exportedDeclarations.map(({ name }) => name);
  const aliases = report.match(EXPORTED_ALIAS_PATTERN) ?? [];
  return [...new Set([...declaredNames, ...aliases])];
}

function parseDeclarations(report: string): readonly ReportDeclaration[] {
  return Array.from(report.matchAll(DECLARATION_PATTERN), (match) => {
    const [text, exportKeyword, kind = '', name = ''] = match;
    return { text, isExported: exportKeyword !== undefined, kind, name };
  });
}
