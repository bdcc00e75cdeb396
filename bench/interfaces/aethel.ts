/** Connects to five of our nodes through plain HTTP, the client library and the command line. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type { Confirmation, LatticeClient } from '../../client/index.ts';
import { buildNode } from '../build.ts';
import { startAethel, STATE_PATH } from '../cluster/aethel.ts';
import { getElementAt, type ListeningCluster } from '../cluster/cluster-under-test.ts';
import { assertWriteConfirmed, getSuccessBody } from '../cluster/http-pool.ts';
import { API_TOKEN, type NodeBuild } from '../nodes.ts';
import type { Sandbox } from '../sandbox.ts';
import { createHttpWrites } from './http-writes.ts';
import type { Api, KeyAccess, System, WatchListener } from './system.ts';

const execFileAsync = promisify(execFile);

interface ListingPage {
  readonly entries: readonly { readonly value: unknown }[];
  readonly next_cursor: string | null;
}

/**
 * Builds the node of a checkout, and loads the client library of the same checkout.
 *
 * @returns A function that starts a new cluster.
 */
export async function prepareAethel(
  checkout: string,
  buildSandbox: Sandbox,
): Promise<(sandbox: Sandbox) => Promise<System>> {
  const build = await buildNode(buildSandbox, checkout);
  const libraryUrl = pathToFileURL(join(checkout, 'client/index.ts'));
  const library = (await import(libraryUrl.href)) as { readonly LatticeClient: typeof LatticeClient };

  return async (sandbox) => {
    const [, , cluster] = await startAethel(build, sandbox);
    const connect = (serverIndex: number): LatticeClient =>
      new library.LatticeClient({ endpoints: getElementAt(cluster.urls, serverIndex), token: API_TOKEN });
    return {
      cluster,
      http: createHttpApi(cluster, 0),
      library: createLibraryApi(connect(0)),
      cli: createCli(build, getElementAt(cluster.urls, 0), sandbox.createDirectory('cli')),
      witness: createHttpApi(cluster, 1),
      watch: (prefix, listener) => watch(connect(1), prefix, listener),
      close: () => cluster.close(),
    };
  };
}

function createHttpApi(cluster: ListeningCluster, serverIndex: number): Api {
  const pool = getElementAt(cluster.pools, serverIndex);
  const read = async <T>(path: string): Promise<T> =>
    JSON.parse(getSuccessBody(await pool.request('GET', path))) as T;

  return {
    ...createHttpWrites(cluster, serverIndex),
    get: async (key) => (await read<{ readonly value: unknown }>(`${STATE_PATH}/${key}`)).value,
    putAll: async (keys, value) => {
      const body = JSON.stringify({ entries: keys.map((key) => ({ key, value })) });
      assertWriteConfirmed(await pool.request('POST', STATE_PATH, body));
    },
    list: async (prefix) => {
      const values: unknown[] = [];
      let cursor: string | null = null;
      do {
        const cursorParameter: string = cursor === null ? '' : `&cursor=${cursor}`;
        const path = `${STATE_PATH}?entries=1&limit=1000&prefix=${prefix}${cursorParameter}`;
        const page: ListingPage = await read(path);
        values.push(...page.entries.map(({ value }) => value));
        cursor = page.next_cursor;
      } while (cursor !== null);
      return values;
    },
  };
}

function createLibraryApi(client: LatticeClient): Api {
  return {
    put: async (key, value) => assertConfirmed(await client.put(key, value)),
    get: async (key) => (await client.get(key))?.value,
    putAll: async (keys, value) => assertConfirmed(await client.batch(keys.map((key) => ({ key, value })))),
    create: async (key, value) => assertConfirmed(await client.put(key, value, { ifNoneMatch: '*' })),
    list: (prefix) => Array.fromAsync(client.list({ prefix }), ({ value }) => value),
  };
}

function assertConfirmed({ confirmed, detail }: Confirmation): void {
  if (!confirmed) throw new Error(detail);
}

/** @param cwd An empty directory, so that the command finds no file with settings. */
function createCli(build: NodeBuild, url: string, cwd: string): KeyAccess {
  const [executable, ...flags] = build.command;
  const env = { ...build.env, AETHEL_API_TOKEN: API_TOKEN };
  const run = async (...args: readonly string[]): Promise<string> => {
    const { stdout } = await execFileAsync(executable, [...flags, build.program, ...args, '--at', url], {
      cwd,
      env,
    });
    return stdout.trimEnd();
  };

  return {
    put: async (key, value) => {
      const output = await run('put', key, value);
      if (output.startsWith('unconfirmed')) throw new Error(output);
    },
    get: (key) => run('get', key),
  };
}

async function watch(
  client: LatticeClient,
  prefix: string,
  listener: WatchListener,
): ReturnType<System['watch']> {
  const controller = new AbortController();
  const live = Promise.withResolvers<void>();
  const follow = async (): Promise<void> => {
    for await (const change of client.watch({ prefix, signal: controller.signal })) {
      if (change.type === 'live') live.resolve();
      if (change.type === 'put') listener(change.key, change.value);
    }
  };

  const following = follow();
  await Promise.race([live.promise, following]);
  return () => {
    controller.abort();
    return following;
  };
}
