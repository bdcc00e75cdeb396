/** Runs a real Squid as a forward proxy on the loopback, as one process without a cache on disk. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Requirement } from '../../../chaos/test/support/requirements.ts';
import { freePort, until } from '../../../test/support/node-process.ts';

export interface SquidOptions {
  /** The names that Squid resolves to 127.0.0.1. A URL with a loopback address would bypass the proxy. */
  readonly hosts: readonly string[];
  /** Access rules in Squid's syntax. Whatever they do not allow is refused. By default, everything is allowed. */
  readonly rules?: readonly string[];
  /** The password that Squid demands, with any user name. By default, there is no login. */
  readonly password?: string;
}

export interface Squid {
  readonly url: string;
  /** Reads the finished requests from the access log, each in the form `407 http://member.test/path`. */
  readonly readRequests: () => readonly string[];
  readonly close: () => Promise<void>;
}

const START_BUDGET_MS = 30_000;
/** Debian leaves /usr/sbin out of a user's path. */
const env = { PATH: `${process.env['PATH']}:/usr/sbin` };

export const SQUID: Requirement = {
  description: 'squid',
  isMet: spawnSync('squid', ['-v'], { env }).status === 0,
};

export async function startSquid(options: SquidOptions): Promise<Squid> {
  const port = await freePort();
  // Squid gives up root before it opens its files, and only root may enter the directory of the test run.
  const directory = mkdtempSync('/tmp/aethel-squid-');
  chmodSync(directory, 0o755);
  const accessLog = writeFile(directory, 'access.log', [], 0o666);
  const config = writeConfig(directory, port, accessLog, options);

  const child = spawn('squid', ['-N', '-d', '1', '-n', `test${port}`, '-f', config], { env });
  const exited = once(child, 'exit');
  let output = '';
  child.stderr.on('data', (chunk: Buffer) => {
    output += chunk.toString();
  });
  const close = async (): Promise<void> => {
    // After SIGKILL, Squid would leave its shared memory behind.
    child.kill('SIGTERM');
    await exited;
    rmSync(directory, { recursive: true, force: true });
  };

  try {
    await until(async () => /Accepting HTTP|FATAL/.exec(output), [], START_BUDGET_MS);
    expect(output).not.toMatch(/FATAL|hosts: /);
  } catch (error) {
    await close();
    throw error;
  }

  const readRequests = (): readonly string[] => readFileSync(accessLog, 'utf8').split('\n').slice(0, -1);
  return { url: `http://127.0.0.1:${port}`, readRequests, close };
}

/** Writes Squid's configuration and the files that it refers to, and returns the path of the configuration. */
function writeConfig(directory: string, port: number, accessLog: string, options: SquidOptions): string {
  const { hosts, rules = ['http_access allow all'], password } = options;
  const hostsFile = writeFile(directory, 'hosts', [`127.0.0.1 ${hosts.join(' ')}`]);

  return writeFile(directory, 'squid.conf', [
    `http_port 127.0.0.1:${port}`,
    `hosts_file ${hostsFile}`,
    'dns_nameservers 127.0.0.1',
    'visible_hostname squid.test',
    ...(password === undefined ? [] : writeLoginHelper(directory, password)),
    ...rules,
    'http_access deny all',
    'pid_filename none',
    'logformat brief %>Hs %ru',
    `access_log stdio:${accessLog} brief`,
    'cache_log /dev/null',
    'pinger_enable off',
    'shutdown_lifetime 0 seconds',
  ]);
}

/** Writes the program with which Squid checks logins, and returns the lines that make Squid demand a login. */
function writeLoginHelper(directory: string, password: string): readonly string[] {
  const helper = writeFile(directory, 'check-login.sh', [
    'while read -r user password; do',
    `  if [ "$password" = '${password}' ]; then echo OK; else echo ERR; fi`,
    'done',
  ]);
  return [
    `auth_param basic program /bin/sh ${helper}`,
    'acl known proxy_auth REQUIRED',
    'http_access deny !known',
  ];
}

function writeFile(directory: string, name: string, lines: readonly string[], mode = 0o644): string {
  const path = join(directory, name);
  writeFileSync(path, lines.map((line) => `${line}\n`).join(''));
  chmodSync(path, mode);
  return path;
}
