/**
 * Decides to which node a command sends its requests, and with which credentials. Without `--at`, the target is the
 * node that the local settings describe, so `docker compose exec node aethel status` reaches the container's own node.
 *
 * A token can be passed only in a file or the environment, because every user of a machine can read the arguments of
 * all processes.
 */
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { inspectConfig, type ConfigInspection } from '../config/config.ts';
import { realFileSystem } from '../config/exposure.ts';
import { redactValue, describeUnreadableSecretFile } from '../config/values.ts';
import { getErrorCode, CommandError, EXIT_CODE, formatConfigProblem } from '../errors.ts';
import { isLoopbackAddress } from '../http/auth/host-names.ts';
import type { CommandContext, Command } from './command.ts';
import { NodeClient } from './node-client.ts';
import { assertValidSettings, findOwnToken } from './settings.ts';

/** The options that every command accepts if it contacts a node. */
export const TARGET_NODE_OPTIONS: NonNullable<Command['options']> = [
  ['--at <url>', 'the URL of the node; default: the node that the local settings describe'],
  [
    '--token-file <file>',
    'a file with the API token; default: AETHEL_API_TOKEN(_FILE), or the local node’s own token',
  ],
  [
    '--ca-file <file>',
    'the certificate authority that signed the node’s certificate; default: AETHEL_CLI_CA_FILE',
  ],
  ['--cert-file <file>', 'a client certificate with its key; default: AETHEL_CLI_CERT_FILE'],
];

/** A PEM file that can be named by an option, or else by a setting. */
interface PemFileSource {
  readonly option: string;
  readonly setting: `AETHEL_${string}`;
  /** The kinds of PEM block that the file must contain. */
  readonly requiredBlocks: readonly string[];
}

const AUTHORITY_FILE: PemFileSource = {
  option: 'ca-file',
  setting: 'AETHEL_CLI_CA_FILE',
  requiredBlocks: ['certificate'],
};
const CLIENT_CERTIFICATE_FILE: PemFileSource = {
  option: 'cert-file',
  setting: 'AETHEL_CLI_CERT_FILE',
  requiredBlocks: ['certificate', 'private key'],
};

/**
 * Creates the client for the node that the options or the local settings select.
 *
 * @throws CommandError if the URL, the token or a certificate cannot be used.
 */
export function createNodeClient(getOption: CommandContext['getOption']): NodeClient {
  const inspection = inspectConfig(process.env, realFileSystem);
  const urlOption = getOption('at');
  const url = urlOption === undefined ? getLocalNodeUrl(inspection) : parseUrlOption(urlOption);

  // The token that the local node has created is valid only here, and must not reach another machine.
  const token =
    readToken(getOption('token-file'), inspection) ??
    (isOnThisMachine(url, inspection) ? findOwnToken() : null);

  // A command may also contact the node's peers. If the settings show that the cluster uses TLS, the command therefore
  // needs the certificates even with an `http:` URL.
  const mayUseTls = url.startsWith('https:') || getSettingText(inspection, 'AETHEL_TLS_CERT_FILE') !== '';
  if (!mayUseTls) return new NodeClient(url, token, null, inspection.proxies);

  const authorityPem = readPemFile(AUTHORITY_FILE, getOption, inspection);
  // One file holds both the client's certificate and its private key.
  const clientPem = readPemFile(CLIENT_CERTIFICATE_FILE, getOption, inspection);
  try {
    // The context is created only to detect a file that is truncated or holds the wrong key.
    createSecureContext({ cert: clientPem, key: clientPem });
  } catch (error) {
    throw new CommandError(
      `the client certificate cannot be used (${getErrorCode(error)}); --cert-file or AETHEL_CLI_CERT_FILE ` +
        'must name a PEM file with a certificate and its matching private key',
    );
  }
  return new NodeClient(
    url,
    token,
    { ca: authorityPem, cert: clientPem, key: clientPem },
    inspection.proxies,
  );
}

/** Returns the token from `--token-file`, or else from the settings. Returns null if there is no token. */
function readToken(tokenFile: string | undefined, inspection: ConfigInspection): string | null {
  if (tokenFile !== undefined) return readCredentialFile('--token-file', tokenFile);

  const tokenProblem = inspection.problems.find(({ name }) => /^AETHEL_API_TOKEN(_FILE)?$/.test(name));
  if (tokenProblem !== undefined) throw new CommandError(formatConfigProblem(tokenProblem));
  return inspection.apiToken;
}

function isOnThisMachine(url: string, inspection: ConfigInspection): boolean {
  const host = URL.parse(url)?.hostname;
  const localNodeHost = toUrlHost(getSettingText(inspection, 'AETHEL_HTTP_HOST')).toLowerCase();
  return host === localNodeHost || host === 'localhost' || host === '[::1]' || isLoopbackAddress(host);
}

function getLocalNodeUrl(inspection: ConfigInspection): string {
  assertValidSettings('AETHEL_HTTP_HOST', 'AETHEL_HTTP_PORT');
  const host = toUrlHost(getSettingText(inspection, 'AETHEL_HTTP_HOST'));
  const port = getSettingText(inspection, 'AETHEL_HTTP_PORT');
  return `http://${host}:${port}`;
}

/**
 * Converts the address on which a node listens to the host part of a URL. A node that listens on all addresses is
 * contacted over the loopback interface.
 */
function toUrlHost(listenHost: string): string {
  if (listenHost === '0.0.0.0') return '127.0.0.1';
  if (listenHost === '::') return '[::1]';

  const isIpv6Address = listenHost.includes(':');
  return isIpv6Address ? `[${listenHost}]` : listenHost;
}

/** Validates the value of `--at`, and returns its origin and path without a trailing slash. */
function parseUrlOption(text: string): string {
  const url = URL.parse(text);
  if (url === null || (url.protocol !== 'http:' && url.protocol !== 'https:'))
    throw new CommandError(`--at ${redactValue(text)} is not a URL like http://192.0.2.1:8000`);
  return url.origin + url.pathname.replace(/\/+$/, '');
}

/** Returns the text of a PEM file, or undefined if neither the option nor the setting names a file. */
function readPemFile(
  source: PemFileSource,
  getOption: CommandContext['getOption'],
  inspection: ConfigInspection,
): string | undefined {
  const optionValue = getOption(source.option);
  if (optionValue === undefined) assertValidSettings(source.setting);
  const file = optionValue ?? getSettingText(inspection, source.setting);
  if (file === '') return undefined;

  const sourceName = optionValue === undefined ? source.setting : `--${source.option}`;
  const pem = readCredentialFile(sourceName, file);

  // The first line of a PEM block ends with its kind, as in `-----BEGIN EC PRIVATE KEY-----`.
  const missingBlock = source.requiredBlocks.find((block) => !pem.includes(`${block.toUpperCase()}-----`));
  if (missingBlock !== undefined)
    throw new CommandError(
      `${sourceName}: the file has no ${missingBlock} in PEM format; check that this is the right file`,
    );
  return pem;
}

/**
 * Returns the trimmed text of a file.
 *
 * @param sourceName The option or the setting that names the file, for the error message.
 */
function readCredentialFile(sourceName: string, file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch (error) {
    // Despite its name, the exit code `store` is used for any file that cannot be read.
    throw new CommandError(`${sourceName}: ${describeUnreadableSecretFile(error)}`, EXIT_CODE.store);
  }
}

/** Returns the value of a setting as text, or an empty string if the setting is unset or invalid. */
function getSettingText(inspection: ConfigInspection, name: string): string {
  const setting = inspection.settings.find((candidate) => candidate.name === name);
  return String(setting?.value ?? '');
}
