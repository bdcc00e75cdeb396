/**
 * Finds the compose files, profiles and env files that `docker compose` would use in a directory. Compose has no
 * command that prints them. A target file, which describes the system under test, must name them explicitly, so that a
 * run from another directory or shell starts the same project.
 *
 * @see compose-go, cli/options.go
 */
import { existsSync, statSync } from 'node:fs';
import path from 'node:path';
import { parseEnv } from 'node:util';
import { BadFileError, readText } from '../core/util/files.ts';
import type { ComposeSources } from './project.ts';

/** The default names of a compose file, in compose's order of preference. */
const DEFAULT_FILE_NAMES = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];

/** The names of the override file that compose adds to a default file, also in compose's order of preference. */
const OVERRIDE_FILE_NAMES = ['compose', 'docker-compose'].flatMap((baseName) =>
  ['yml', 'yaml'].map((extension) => `${baseName}.override.${extension}`),
);

/**
 * Completes the user's arguments with what compose would take from its environment and its defaults.
 *
 * @param args The arguments as on compose's command line. If `args.compose` is a single directory, the result is what
 *   compose would use if it ran in that directory. An empty list stands for the current directory.
 * @returns The sources, with absolute paths.
 * @throws BadFileError if there is no compose file.
 */
export function findComposeSources(args: ComposeSources, shellEnv = process.env): Required<ComposeSources> {
  const [firstPath = '.'] = args.compose;
  const isDirectoryGiven = args.compose.length <= 1 && isDirectory(firstPath);
  const workingDirectory = path.resolve(isDirectoryGiven ? firstPath : path.dirname(firstPath));

  // Env files may set compose's own variables, such as COMPOSE_FILE. The shell's variables take precedence.
  const explicitEnvFiles = chooseList(args['env-files'], shellEnv['COMPOSE_ENV_FILES']).map((file) =>
    path.resolve(file),
  );
  const hasExplicitEnvFiles = explicitEnvFiles.length > 0;
  const workingDotEnv = path.join(workingDirectory, '.env');
  const usesWorkingDotEnv = !hasExplicitEnvFiles && existsSync(workingDotEnv);
  const defaultEnvFiles = usesWorkingDotEnv ? [workingDotEnv] : [];
  const envFiles = hasExplicitEnvFiles ? explicitEnvFiles : defaultEnvFiles;
  const envFileVariables = parseEnv(envFiles.map(readText).join('\n'));
  const env = { ...envFileVariables, ...shellEnv };

  const composeFiles = isDirectoryGiven
    ? findComposeFiles(workingDirectory, env)
    : args.compose.map((file) => path.resolve(file));

  // By default, compose finds the .env file next to the first compose file, so that file need not be named. A .env file
  // in another working directory must be named. That turns off the default, so both files are then listed.
  const projectDotEnv = path.join(path.dirname(composeFiles[0] ?? ''), '.env');
  const hasSeparateDotEnv = usesWorkingDotEnv && projectDotEnv !== workingDotEnv;
  const implicitEnvFiles = hasSeparateDotEnv ? filterExisting([projectDotEnv, workingDotEnv]) : [];

  return {
    compose: composeFiles,
    profiles: chooseList(args.profiles, env['COMPOSE_PROFILES']),
    'env-files': hasExplicitEnvFiles ? explicitEnvFiles : implicitEnvFiles,
  };
}

/** Returns the override file that compose would add if it had found this compose file by its default name. */
export function findOverrideFile(composeFile: string): string | undefined {
  if (!DEFAULT_FILE_NAMES.includes(path.basename(composeFile))) return undefined;
  return findFirstExisting(path.dirname(composeFile), OVERRIDE_FILE_NAMES);
}

/** Returns the files that the variable COMPOSE_FILE lists, or else the default files. */
function findComposeFiles(workingDirectory: string, env: NodeJS.ProcessEnv): readonly string[] {
  const customSeparator = env['COMPOSE_PATH_SEPARATOR'] ?? '';
  const separator = customSeparator === '' ? path.delimiter : customSeparator;
  const listedFiles = chooseList([], env['COMPOSE_FILE'], separator);

  if (listedFiles.length === 0) return findDefaultFiles(workingDirectory);
  return listedFiles.map((file) => path.resolve(workingDirectory, file));
}

/** Searches the directory and then its ancestors for a compose file. Returns that file and its override file. */
function findDefaultFiles(directory: string): readonly string[] {
  const composeFile = findFirstExisting(directory, DEFAULT_FILE_NAMES);
  if (composeFile !== undefined) {
    const overrideFile = findOverrideFile(composeFile);
    return overrideFile === undefined ? [composeFile] : [composeFile, overrideFile];
  }

  const parent = path.dirname(directory);
  if (parent !== directory) return findDefaultFiles(parent);
  throw new BadFileError(
    `found no ${DEFAULT_FILE_NAMES.join(', ')} in this directory or its ` +
      'parents. Pass the path of the compose file as an argument',
  );
}

/**
 * Returns the values from the command line if there are any, and otherwise the items of an environment variable. Blank
 * items are dropped.
 */
function chooseList(argumentValues: readonly string[] = [], variableValue = '', separator = ','): string[] {
  const items = argumentValues.length > 0 ? argumentValues : variableValue.split(separator);
  return items.map((item) => item.trim()).filter((item) => item !== '');
}

function findFirstExisting(directory: string, fileNames: readonly string[]): string | undefined {
  return fileNames.map((fileName) => path.join(directory, fileName)).find((file) => existsSync(file));
}

function filterExisting(files: readonly string[]): readonly string[] {
  return files.filter((file) => existsSync(file));
}

function isDirectory(file: string): boolean {
  return statSync(file, { throwIfNoEntry: false })?.isDirectory() === true;
}
