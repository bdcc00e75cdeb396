/**
 * Which node a command asks, and with which credentials. Without `--at` it is the node that the settings here
 * describe, so that `docker compose exec node aethel status` asks the container's own node.
 *
 * A token is never an argument, because every user of the machine can read the arguments of all processes.
 */
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { inspectConfig } from '../config/config.ts';
import { disk } from '../config/exposure.ts';
import { clip, unreadable } from '../config/values.ts';
import { codeOf, CommandError, EXIT, lineOf } from '../errors.ts';
import type { Call, Command } from './command.ts';
import { NodeClient } from './node-client.ts';
import { checkSettings } from './settings.ts';

export const TARGET_OPTIONS: NonNullable<Command['options']> = [
  ['--at <url>', 'the node to ask; default: the node that the settings here describe'],
  ['--token-file <file>', 'a file with the API token; default: AETHEL_API_TOKEN or AETHEL_API_TOKEN_FILE'],
  ['--ca-file <file>', 'the authority of the node’s certificate; default: AETHEL_CLI_CA_FILE'],
  ['--cert-file <file>', 'a client certificate with its key; default: AETHEL_CLI_CERT_FILE'],
];

export function clientOf(option: Call['value']): NodeClient {
  const { settings, apiToken, problems } = inspectConfig(process.env, disk);
  const valueOf = (name: string): string =>
    String(settings.find((setting) => setting.name === name)?.value ?? '');
  const [at, tokenFile] = [option('at'), option('token-file')];
  const problem = problems.find(({ name }) => /^AETHEL_API_TOKEN(_FILE)?$/.test(name));
  if (tokenFile === undefined && problem !== undefined) throw new CommandError(lineOf(problem));
  const token = tokenFile === undefined ? apiToken : read('--token-file', tokenFile);
  if (at === undefined) checkSettings('AETHEL_HTTP_HOST', 'AETHEL_HTTP_PORT');
  const url =
    at === undefined
      ? `http://${near(valueOf('AETHEL_HTTP_HOST'))}:${valueOf('AETHEL_HTTP_PORT')}`
      : baseUrl(at);
  const pemOf = (flag: string, setting: string, ...labels: readonly string[]): string | undefined => {
    const [source, file] =
      option(flag) === undefined ? [setting, valueOf(setting)] : [`--${flag}`, option(flag)];
    if (!file) return undefined;
    const pem = read(source, file);
    const missing = labels.find((label) => !pem.includes(`${label.toUpperCase()}-----`));
    if (missing === undefined) return pem;
    throw new CommandError(`${source}: the file has no ${missing} in PEM`);
  };
  if (!url.startsWith('https:') && valueOf('AETHEL_TLS_CERT_FILE') === '') return new NodeClient(url, token);
  const ca = pemOf('ca-file', 'AETHEL_CLI_CA_FILE', 'certificate');
  const cert = pemOf('cert-file', 'AETHEL_CLI_CERT_FILE', 'certificate', 'private key');
  try {
    // Finds a file that is cut off, or has the wrong key.
    createSecureContext({ cert, key: cert });
  } catch (error) {
    throw new CommandError(`the client certificate cannot be used (${codeOf(error)})`);
  }
  return new NodeClient(url, token, { ca, cert, key: cert });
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

function read(source: string, file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch (error) {
    throw new CommandError(`${source}: ${unreadable(error)}`, EXIT.store);
  }
}
