/** The demo as a newcomer starts it: one command, which prints the link when the page can be opened. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { findLocalBaseImage } from '../../chaos/backends/docker/image.ts';
import { poll } from '../../chaos/core/util/poll.ts';

const MAIN = fileURLToPath(new URL('../../demo/server/main.ts', import.meta.url));
/** Five nodes on a busy machine, and the page's first build. */
const START_BUDGET_MS = 120_000;

export interface DemoProcess {
  readonly url: string;
  /** from the command to the link */
  readonly startMs: number;
  /** Sends a signal to its process. */
  signal(name: 'SIGSTOP' | 'SIGCONT'): void;
  /** Ends it as Ctrl-C does. @returns everything that it said */
  end(): Promise<string>;
}

/** With `DEMO=compose`, it is that of compose/demo.yml, which needs port 7000. */
export async function startDemo(): Promise<DemoProcess> {
  if (process.env['DEMO'] === 'compose') return startUnderCompose();
  const startedAt = performance.now();
  const child = spawn(process.execPath, [MAIN, '--port', '0', '--lang', 'en'], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  const url = await poll(
    async () => {
      if (child.exitCode !== null) throw new Error(`the demo ended with ${child.exitCode}:\n${output}`);
      return /http:\/\/127\.0\.0\.1:\d+/.exec(output)?.[0] ?? null;
    },
    { everyMs: 20, budgetMs: START_BUDGET_MS },
  );
  if (url === null) throw new Error(`no link within ${START_BUDGET_MS} ms:\n${output}`);
  return {
    url,
    startMs: performance.now() - startedAt,
    signal: (name) => {
      child.kill(name);
    },
    end: async () => {
      if (child.exitCode === null) {
        child.kill('SIGINT');
        await once(child, 'close');
      }
      return output;
    },
  };
}

async function startUnderCompose(): Promise<DemoProcess> {
  const startedAt = performance.now();
  const project = [
    'compose',
    '-p',
    `aethel-demo-${process.pid}`,
    '-f',
    'docker-compose.yml',
    '-f',
    'compose/demo.yml',
  ];
  const cwd = fileURLToPath(new URL('../..', import.meta.url));
  const base = (await findLocalBaseImage(await connectEngine())) ?? '';
  const env = {
    ...process.env,
    AETHEL_BASE_IMAGE: base,
    AETHEL_TAG: 'ledger-test',
    AETHEL_PORTS: '0',
    LANG: 'en',
  };
  const compose = (...words: readonly string[]): string =>
    execFileSync('docker', [...project, ...words], { cwd, env, encoding: 'utf8', stdio: 'pipe' });
  const end = async (): Promise<string> => {
    try {
      compose('stop', 'control');
      return compose('logs', 'control');
    } finally {
      compose('down', '--volumes', '--timeout', '1');
    }
  };
  try {
    compose('up', '--detach', '--build', '--scale', 'node=5');
    const linkOf = async () => /http:\/\/127\.0\.0\.1:\d+/.exec(compose('logs', 'control'))?.[0] ?? null;
    const url = await poll(linkOf, { everyMs: 1_000, budgetMs: START_BUDGET_MS });
    if (url === null) throw new Error(`no link within ${START_BUDGET_MS} ms`);
    const signal: DemoProcess['signal'] = (name) => {
      compose(name === 'SIGSTOP' ? 'pause' : 'unpause', 'control');
    };
    return { url, startMs: performance.now() - startedAt, signal, end };
  } catch (error) {
    throw new Error(await end(), { cause: error });
  }
}
