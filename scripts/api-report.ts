/** `npm run api-report`: writes or checks the reports of the lab's public API, so that every change shows in a diff. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { CompilerState, Extractor, ExtractorConfig, ExtractorLogLevel } from '@microsoft/api-extractor';
import { Command } from 'commander';
import { compile, ROOT } from './packing.ts';

/** By the name of its report: the declarations of each entry point. */
const ENTRY_POINTS = {
  index: 'api/index.d.ts',
  jest: 'api/jest.d.ts',
  plugin: 'plugin.d.ts',
  docker: 'docker.d.ts',
};
const PACKAGE = path.join(ROOT, 'chaos');
const REPORTS = path.join(PACKAGE, 'api-reports');
/** One declaration of a report. The extractor appends a number to a name that it has seen before. */
const DECLARATION =
  /^(export )?(?:abstract )?(class|const|function|interface|type) (\w+?)(?:_\d+)?\b[^]*?(?=\n\n|\nexport \{)/gm;
const EXPORTED_ALIAS = /(?<=^export \{ \w+ as )\w+/gm;

const { check: isCheck = false } = new Command('npm run api-report --')
  .description('Writes the reports of the public API of aethel-chaos to chaos/api-reports.')
  .option('--check', 'change nothing, and exit with 1 if a report is not current')
  .parse()
  .opts<{ check?: true }>();

// The declarations must lie in the package. Elsewhere, the extractor would take them for those of another package.
const scratch = path.join(PACKAGE, 'dist');
rmSync(scratch, { recursive: true, force: true });
try {
  await compile('scripts/lab.tsconfig.json', scratch);
  const problems = [...extractReports(scratch), ...findAmbiguousNames()];
  console.log(problems.join('\n') || 'The reports of the API are current.');
  if (problems.length > 0) process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}

/** Returns one problem for each report that is not current or cannot be made. */
function extractReports(declarations: string): readonly string[] {
  const files = Object.values(ENTRY_POINTS).map((file) => path.join(declarations, file));
  let compilerState: CompilerState | undefined;
  return Object.entries(ENTRY_POINTS).flatMap(([name, file]) => {
    const config = createConfig(name, path.join(declarations, file), declarations);
    compilerState ??= CompilerState.create(config, { additionalEntryPoints: files });
    const { succeeded } = Extractor.invoke(config, { compilerState, localBuild: !isCheck });
    return succeeded ? [] : [`The report of the entry point ${name} is not current: run npm run api-report`];
  });
}

function createConfig(name: string, entryPoint: string, declarations: string): ExtractorConfig {
  const compilerOptions = {
    target: 'es2024',
    module: 'preserve',
    types: ['node', 'jest'],
    skipLibCheck: true,
    allowImportingTsExtensions: true,
    noEmit: true,
  };
  const ignored = { default: { logLevel: ExtractorLogLevel.None } };
  return ExtractorConfig.prepare({
    configObjectFullPath: undefined,
    packageJsonFullPath: path.join(PACKAGE, 'package.json'),
    configObject: {
      projectFolder: PACKAGE,
      mainEntryPointFilePath: entryPoint,
      newlineKind: 'lf',
      compiler: { overrideTsconfig: { compilerOptions, files: [entryPoint] } },
      apiReport: {
        enabled: true,
        reportFileName: name,
        reportFolder: REPORTS,
        reportTempFolder: declarations,
        // A type that is not exported still shapes the signatures that use it.
        includeForgottenExports: true,
      },
      messages: { extractorMessageReporting: ignored, tsdocMessageReporting: ignored },
    },
  });
}

/** An exported name is ambiguous if two entry points export it, or if the API has another type of that name. */
function findAmbiguousNames(): readonly string[] {
  const reports = readdirSync(REPORTS).map((file) => readFileSync(path.join(REPORTS, file), 'utf8'));
  for (const report of reports)
    assert.doesNotMatch(report, /from '\./, 'a report only imports a declaration that it should show');

  const exported = reports.flatMap(listExportedNames);
  console.log(`aethel-chaos exports ${exported.length} names.`);

  const types = reports
    .flatMap((report) => [...report.matchAll(DECLARATION)])
    .filter(([, , kind]) => kind !== 'const' && kind !== 'function');
  const countMeanings = (name: string): number => {
    const texts = types
      .filter((type) => type[3] === name)
      .map(([text]) => text.replaceAll(/^export |(?<=[a-z])_\d+\b/g, ''));
    return new Set(texts).size;
  };
  return exported
    .filter((name, index) => exported.indexOf(name) < index || countMeanings(name) > 1)
    .map((name) => `The name ${name} has two meanings or two exports in the API: rename or remove one`);
}

/** A schema and its type share a name, which counts once. */
function listExportedNames(report: string): readonly string[] {
  const declared = [...report.matchAll(DECLARATION)].flatMap(([, isExported, , name = '']) =>
    isExported ? name : [],
  );
  return [...new Set([...declared, ...(report.match(EXPORTED_ALIAS) ?? [])])];
}
