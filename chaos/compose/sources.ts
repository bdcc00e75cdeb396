/**
 * Finds the files and profiles that `docker compose` would use here. Compose cannot print them, and a target must name
 * them, so that a run from another directory or shell starts the same project.
 *
 * @see compose-go, cli/options.go
 */
import { existsSync, statSync } from 'node:fs';
import path from 'node:path';
import { parseEnv } from 'node:util';
import { BadFileError, readText } from '../core/util/files.ts';
import type { Sources } from './project.ts';

/** In compose's order of preference. */
const FILES = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
const OVERRIDES = ['compose', 'docker-compose'].flatMap((name) =>
  ['yml', 'yaml'].map((ending) => `${name}.override.${ending}`),
);

/**
 * @param given as on compose's command line. A directory in place of the files means "as if run there"
 * @returns absolute paths. @throws BadFileError
 */
export function findSources(given: Sources, shell = process.env): Required<Sources> {
  const [first = '.'] = given.compose;
  const isDirectory = given.compose.length <= 1 && statSync(first, { throwIfNoEntry: false })?.isDirectory();
  const here = path.resolve(isDirectory === true ? first : path.dirname(first));
  const named = orElse(given['env-files'], shell['COMPOSE_ENV_FILES']).map((file) => path.resolve(file));
  const dotEnv = path.join(here, '.env');
  const envFiles = named.length > 0 ? named : [dotEnv].filter((file) => existsSync(file));
  const env = { ...parseEnv(envFiles.map(readText).join('\n')), ...shell };
  const listed = orElse([], env['COMPOSE_FILE'], env['COMPOSE_PATH_SEPARATOR'] || path.delimiter);
  const chosen = (): readonly string[] =>
    listed.length > 0 ? listed.map((file) => path.resolve(here, file)) : defaultsFrom(here);
  const compose = isDirectory === true ? chosen() : given.compose.map((file) => path.resolve(file));
  // Compose reads the .env beside the first file by itself, unless other files are named.
  const own = path.join(path.dirname(compose[0] ?? ''), '.env');
  const unnamed =
    own === dotEnv || envFiles.length === 0 ? [] : [own, dotEnv].filter((file) => existsSync(file));
  return {
    compose,
    profiles: orElse(given.profiles, env['COMPOSE_PROFILES']),
    'env-files': named.length > 0 ? named : unnamed,
  };
}

/** The override file that compose would add to this file, had it found the file by itself. */
export function overrideOf(file: string): string | undefined {
  return FILES.includes(path.basename(file)) ? firstIn(path.dirname(file), OVERRIDES) : undefined;
}

function orElse(given: readonly string[] = [], list = '', separator = ','): string[] {
  return (given.length > 0 ? given : list.split(separator)).map((one) => one.trim()).filter(Boolean);
}

function defaultsFrom(directory: string): readonly string[] {
  const file = firstIn(directory, FILES);
  if (file !== undefined) return [file, overrideOf(file)].filter((one) => one !== undefined);
  if (directory !== path.dirname(directory)) return defaultsFrom(path.dirname(directory));
  throw new BadFileError(`found no ${FILES.join(', ')} here or above; name the compose file`);
}

function firstIn(directory: string, names: readonly string[]): string | undefined {
  return names.map((name) => path.join(directory, name)).find((file) => existsSync(file));
}
