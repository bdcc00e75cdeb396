/** Finds the values of a compose project that the lab treats as private (../core/util/secrets.ts). */
import { readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { parseEnv } from 'node:util';
import { mapValues } from '../core/util/map-values.ts';
import type { Secrets } from '../core/util/secrets.ts';
import type { Probe } from './probe.ts';
import type { Project } from './project.ts';
import type { TargetDescription } from './target.ts';
import { fillTemplate } from './template.ts';
import type { Variables } from './template.ts';

/** A larger file is a database or an archive, which no program prints. */
const MAX_FILE_BYTES = 256 * 1024;
/** The settings of a service, or of one of its hooks, that have names with values. */
const VALUE_SETTINGS = new Set(['environment', 'args']);
const COMMAND_SETTINGS = new Set(['command', 'entrypoint', 'test']);

/** Registers the env files, the target's variables, and the values that its probes send. */
export function registerTargetValues(
  description: TargetDescription,
  variables: Variables,
  secrets: Secrets,
): void {
  const fill = (template: string): string => fillTemplate(template, variables);
  const defaultEnvFile = path.join(path.dirname(description.compose[0] ?? ''), '.env');
  const envFiles = [defaultEnvFile, ...description['env-files']];
  secrets.register([
    envFiles.map((file) => parseEnv(readSmallFile(file))),
    variables,
    mapValues(description.env, fill),
  ]);

  for (const { headers = {}, http = '', body = '', tcp = '', command = [] } of listProbes(description)) {
    const isJson = /^\s*[[{]/.test(body);
    secrets.register([mapValues(headers, fill), isJson ? fill(body) : '']);
    secrets.registerCommand([http, body, tcp, ...command].map(fill));
  }
}

/** Registers the environments, the build arguments and the options of the services, and the project's secrets. */
export function registerProjectValues(project: Project, secrets: Secrets): void {
  const registerSettings = (settings: unknown): void => {
    if (typeof settings !== 'object' || settings === null) return;

    for (const [name, value] of Object.entries(settings)) {
      if (VALUE_SETTINGS.has(name)) secrets.register(value);
      else if (COMMAND_SETTINGS.has(name)) secrets.registerCommand(value);
      else registerSettings(value);
    }
  };
  for (const service of Object.values(project.services)) registerSettings(service);

  for (const { file = '' } of Object.values(project.secrets ?? {})) {
    // A file may have one value in each line.
    secrets.register(readSmallFile(file).split(/[\r\n]+/));
  }
  for (const config of Object.values(project.configs ?? {})) secrets.registerCommand(config['content']);
}

function listProbes({ leader, steady, setup, services, operations }: TargetDescription): readonly Probe[] {
  const readyProbes = Object.values(services).map(({ ready }) => ready);
  return [leader, steady, ...setup, ...readyProbes, ...Object.values(operations ?? {})].filter(
    (probe) => probe !== undefined,
  );
}

/** Returns '' unless the path is a small file that the user may read. Compose reports a missing file itself. */
function readSmallFile(file: string): string {
  try {
    const stats = statSync(file);
    return stats.isFile() && stats.size <= MAX_FILE_BYTES ? readFileSync(file, 'utf8') : '';
  } catch {
    return '';
  }
}
