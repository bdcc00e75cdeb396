/**
 * Which node a command asks, and with which token. Without `--at` it is the node that the settings here describe, so
 * that `docker compose exec node aethel status` asks the container's own node.
 *
 * A token is never an argument, because every user of the machine can read the arguments of all processes.
 */
import { readFileSync } from 'node:fs';
import { inspectConfig } from '../config/config.ts';
import { disk } from '../config/exposure.ts';
import { clip, unreadable } from '../config/values.ts';
import { CommandError, EXIT, lineOf } from '../errors.ts';
import type { Command } from './command.ts';
import { NodeClient } from './node-client.ts';
import { checkSettings } from './settings.ts';

export const TARGET_OPTIONS: NonNullable<Command['options']> = [
  ['--at <url>', 'the node to ask; default: the node that the settings here describe'],
  ['--token-file <file>', 'a file with the API token; default: AETHEL_API_TOKEN or AETHEL_API_TOKEN_FILE'],
];

export function clientOf(at: string | undefined, tokenFile: string | undefined): NodeClient {
  const { settings, apiToken, problems } = inspectConfig(process.env, disk);
  const problem = problems.find(({ name }) => /^AETHEL_API_TOKEN(_FILE)?$/.test(name));
  if (tokenFile === undefined && problem !== undefined) throw new CommandError(lineOf(problem));
  const token = tokenFile === undefined ? apiToken : readToken(tokenFile);
  if (at !== undefined) return new NodeClient(baseUrl(at), token);
  checkSettings('AETHEL_HTTP_HOST', 'AETHEL_HTTP_PORT');
  const valueOf = (name: string): string =>
    String(settings.find((setting) => setting.name === name)?.value ?? '');
  return new NodeClient(`http://${near(valueOf('AETHEL_HTTP_HOST'))}:${valueOf('AETHEL_HTTP_PORT')}`, token);
}

/** A node that listens on all addresses is contacted over loopback, where clients may write without a token. */
function near(host: string): string {
  if (host === '0.0.0.0') return '127.0.0.1';
  if (host === '::') return '[::1]';
  return host.includes(':') ? `[${host}]` : host;
}

function baseUrl(text: string): string {
  const url = URL.parse(text);
  if (url === null || (url.protocol !== 'http:' && url.protocol !== 'https:'))
    throw new CommandError(`--at ${clip(text)} is not a URL like http://192.0.2.1:8000`);
  return url.origin + url.pathname.replace(/\/+$/, '');
}

function readToken(file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch (error) {
    throw new CommandError(`--token-file: ${unreadable(error)}`, EXIT.store);
  }
}
