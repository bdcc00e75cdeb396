/** Runs a real tinyproxy that demands a login. Version 1.11.1 refuses a wrong password with 401 instead of 407. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Requirement } from '../../../chaos/test/support/requirements.ts';
import { freePort, until } from '../../../test/support/node-process.ts';

export interface Tinyproxy {
  /** Returns the URL of the proxy with this password. The proxy accepts only the password `right`. */
  readonly getUrl: (password: string) => string;
  /** Reads the method of each request from the log. The proxy logs a request before it checks the login. */
  readonly readMethods: () => readonly string[];
  readonly close: () => Promise<void>;
}

export const TINYPROXY: Requirement = {
  description: 'tinyproxy',
  isMet: spawnSync('tinyproxy', ['-v']).status === 0,
};

export async function startTinyproxy(): Promise<Tinyproxy> {
  const port = await freePort();
  const directory = mkdtempSync(join(tmpdir(), 'tinyproxy-'));
  const logPath = join(directory, 'log');
  const configPath = join(directory, 'config');
  const settings = [`Port ${port}`, 'Listen 127.0.0.1', 'BasicAuth user right', `LogFile "${logPath}"`];
  writeFileSync(configPath, `${settings.join('\n')}\nLogLevel Info\n`);
  writeFileSync(logPath, '', { mode: 0o600 });

  const child = spawn('tinyproxy', ['-d', '-c', configPath], { stdio: 'ignore' });
  const exited = once(child, 'exit');
  const readLog = (): string => readFileSync(logPath, 'utf8');
  const close = async (): Promise<void> => {
    child.kill('SIGKILL');
    await exited;
    rmSync(directory, { recursive: true, force: true });
  };

  try {
    await until(async () => /Accepting connections/.exec(readLog()), []);
  } catch (error) {
    await close();
    throw error;
  }

  return {
    getUrl: (password) => `http://user:${password}@127.0.0.1:${port}`,
    readMethods: () => readLog().match(/(?<=Request \(file descriptor \d+\): )\w+/g) ?? [],
    close,
  };
}
