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
const EXPORTED_NAME =
  /(?<=^export (?:abstract )?(?:class|const|function|interface|type) )\w+|(?<=^export \{ \w+ as )\w+/gm;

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
  const problems = [...extractReports(scratch), ...findNamesExportedTwice()];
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

function findNamesExportedTwice(): readonly string[] {
  const names = readdirSync(REPORTS).flatMap((file) => {
    const report = readFileSync(path.join(REPORTS, file), 'utf8');
    assert.doesNotMatch(report, /from '\./, 'the report only imports a declaration that it should show');
    // A schema and its type share a name.
    return [...new Set(report.match(EXPORTED_NAME))];
  });
  console.log(`aethel-chaos exports ${names.length} names.`);
  return names
    .filter((name, index) => names.indexOf(name) < index)
    .map((name) => `Two entry points export ${name}: rename one, or export it only once`);
}
