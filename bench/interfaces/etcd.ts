/**
 * Connects to five members of etcd through its JSON gateway, npm's gRPC client `etcd3`, and `etcdctl`. Values are JSON
 * strings, and reads are "serializable", so that both systems store the same bytes and read a local copy.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Etcd3 } from 'etcd3';
import { getElementAt, SERVER_COUNT } from '../cluster/cluster-under-test.ts';
import { startEtcd, toBase64, type EtcdCluster } from '../cluster/etcd.ts';
import type { Sandbox } from '../sandbox.ts';
import { createHttpWrites } from './http-writes.ts';
import type { Api, KeyAccess, System } from './system.ts';

const execFileAsync = promisify(execFile);

/** This character sorts after all characters in the keys of the benchmark. */
const PREFIX_END = '~';

export async function startEtcdSystem(sandbox: Sandbox): Promise<System> {
  const cluster = await startEtcd(sandbox);
  const leaderIndex = await cluster.findLeader();
  const followerIndex = (leaderIndex + 1) % SERVER_COUNT;
  const leaderUrl = getElementAt(cluster.urls, leaderIndex);
  const leaderClient = new Etcd3({ hosts: leaderUrl });
  const followerClient = new Etcd3({ hosts: getElementAt(cluster.urls, followerIndex) });

  return {
    cluster,
    http: createHttpApi(cluster, leaderIndex),
    library: createLibraryApi(leaderClient),
    cli: createCli(leaderUrl),
    witness: createHttpApi(cluster, followerIndex),
    watch: async (prefix, listener) => {
      const watcher = await followerClient.watch().prefix(prefix).create();
      watcher.on('put', ({ key, value }) => listener(key.toString(), parseValue(value)));
      return () => watcher.cancel();
    },
    close: () => {
      for (const closable of [leaderClient, followerClient, cluster]) closable.close();
    },
  };
}

function createHttpApi(cluster: EtcdCluster, serverIndex: number): Api {
  const readRange = async (range: object): Promise<readonly unknown[]> => {
    const body = await cluster.post(
      serverIndex,
      '/v3/kv/range',
      JSON.stringify({ ...range, serializable: true }),
    );
    const { kvs = [] } = JSON.parse(body) as { readonly kvs?: readonly { readonly value: string }[] };
    return kvs.map(({ value }) => parseValue(Buffer.from(value, 'base64')));
  };

  return {
    ...createHttpWrites(cluster, serverIndex),
    get: async (key) => (await readRange({ key: toBase64(key) }))[0],
    putAll: async (keys, value) => {
      const encodedValue = toBase64(`"${value}"`);
      const success = keys.map((key) => ({ request_put: { key: toBase64(key), value: encodedValue } }));
      await cluster.post(serverIndex, '/v3/kv/txn', JSON.stringify({ success }));
    },
    list: (prefix) => readRange({ key: toBase64(prefix), range_end: toBase64(prefix + PREFIX_END) }),
  };
}

function createLibraryApi(client: Etcd3): Api {
  const createPut = (key: string, value: string): { readonly key: Buffer; readonly value: Buffer } => ({
    key: Buffer.from(key),
    value: Buffer.from(`"${value}"`),
  });

  return {
    put: async (key, value) => {
      await client.kv.put(createPut(key, value));
    },
    get: (key) => client.get(key).serializable(true).json(),
    putAll: async (keys, value) => {
      await client.kv.txn({ success: keys.map((key) => ({ request_put: createPut(key, value) })) });
    },
    create: async (key, value) => {
      const { succeeded } = await client.kv.txn({
        compare: [{ key: Buffer.from(key), target: 'Mod', result: 'Equal', mod_revision: 0 }],
        success: [{ request_put: createPut(key, value) }],
      });
      if (!succeeded) throw new Error(`etcd has refused to create the new key ${key}`);
    },
    list: async (prefix) => Object.values(await client.getAll().prefix(prefix).serializable(true).json()),
  };
}

function createCli(url: string): KeyAccess {
  const run = async (...args: readonly string[]): Promise<string> =>
    (await execFileAsync('etcdctl', ['--endpoints', url, ...args])).stdout;

  return {
    put: async (key, value) => {
      await run('put', key, `"${value}"`);
    },
    get: async (key) => parseValue(await run('get', key, '--consistency=s', '--print-value-only')),
  };
}

function parseValue(json: Buffer | string): unknown {
  return JSON.parse(json.toString());
}
