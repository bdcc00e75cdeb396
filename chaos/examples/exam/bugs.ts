/**
 * Lists real bugs in open-source libraries and servers that their authors have since fixed. Both the buggy version and
 * the fixed version of each can be installed. The exam (./main.ts) checks whether the lab's `sweep` command finds them.
 */
import path from 'node:path';
import { condaFile } from '../../test/support/conda.ts';

/** The environment variables with which the compose files in this folder install and start one version. */
export type ComposeVariables = Readonly<Record<string, string>>;
/** The version that has the bug, the version that has fixed it, or the latest release. */
export type BugVersion = 'buggy' | 'fixed' | 'newest';

export interface Bug {
  /** The URL of the bug report or of the fix. */
  readonly reportUrl: string;
  /** The name of the file in this folder that describes the system under test to the lab. */
  readonly targetFile: string;
  /** Returns the variables for a version. This may download that version. */
  readonly getVariables: (version: BugVersion) => ComposeVariables;
}

/** The bugs by name. In `versions`, the buggy version of a package comes first, and the fixed version second. */
export const BUGS: Readonly<Record<string, Bug>> = {
  ioredis: defineLibraryBug({
    app: 'ioredis',
    serverPackage: 'redis-server',
    versions: 'ioredis@5.3.0 5.3.1',
    gitHubPath: 'redis/ioredis/issues/1718',
  }),
  'node-redis': defineLibraryBug({
    app: 'node-redis',
    serverPackage: 'redis-server',
    versions: 'redis@5.9.0 5.10.0',
    gitHubPath: 'redis/node-redis/issues/3108',
  }),
  postgres: defineLibraryBug({
    app: 'postgres',
    serverPackage: 'postgresql',
    versions: 'postgres@3.4.1 3.4.2',
    gitHubPath: 'porsager/postgres/issues/658',
  }),
  bullmq: defineLibraryBug({
    app: 'bullmq',
    serverPackage: 'redis-server',
    versions: 'bullmq@5.7.13 5.7.14',
    gitHubPath: 'taskforcesh/bullmq/commit/2cf12b3622b0',
    // Version 6 of BullMQ does not include its Redis client, so ioredis must be installed as well.
    newestPackages: 'bullmq@latest ioredis@latest',
  }),
  etcd: {
    reportUrl: 'https://github.com/etcd-io/etcd/issues/14370',
    targetFile: 'etcd.yml',
    getVariables: (version): ComposeVariables => {
      // Debian's package of etcd contains the fix. The buggy version comes from conda-forge.
      if (version !== 'buggy') return { SERVER: 'etcd-server' };
      return { SERVER: 'etcd-server', ETCD: path.dirname(condaFile('etcd=3.4.16', 'bin/etcd')) };
    },
  },

  // The following five bugs are a blind test. Somebody who had not run the sweep chose them from change logs.
  memjs: defineLibraryBug({
    app: 'memjs',
    serverPackage: 'memcached',
    versions: 'memjs@1.3.0 1.3.1',
    gitHubPath: 'memcachier/memjs/pull/170',
  }),
  'node-fetch': defineLibraryBug({
    app: 'node-fetch',
    serverPackage: 'nginx-light',
    versions: 'node-fetch@2.6.7 2.6.8',
    gitHubPath: 'node-fetch/node-fetch/pull/1172',
  }),
  nats: defineLibraryBug({
    app: 'nats',
    serverPackage: 'nats-server',
    versions: 'nats@2.6.1 2.7.1',
    gitHubPath: 'nats-io/nats.js/commit/b6b295024777',
  }),
  mysql2: defineLibraryBug({
    app: 'mysql2',
    serverPackage: 'mariadb-server',
    versions: 'mysql2@3.23.2 3.23.3',
    gitHubPath: 'sidorares/node-mysql2/commit/508a731eb077',
  }),
  mariadb: defineLibraryBug({
    app: 'mariadb',
    serverPackage: 'mariadb-server',
    versions: 'mariadb@3.1.0 3.1.1',
    gitHubPath: 'mariadb-corporation/mariadb-connector-nodejs/commit/c016856c603a',
  }),
};

/** A bug in a client library from npm. */
interface LibraryBugDefinition {
  /** The name of the small application in ./apps that uses the library. */
  readonly app: string;
  /** The Debian package of the server that the library connects to. */
  readonly serverPackage: string;
  /** The npm package and two of its versions, in the form `name@buggyVersion fixedVersion`. */
  readonly versions: string;
  /** The path of the bug report or of the fix on github.com. */
  readonly gitHubPath: string;
  /** The npm packages to install for the newest version. Default: the latest release of the library alone. */
  readonly newestPackages?: string;
}

function defineLibraryBug(definition: LibraryBugDefinition): Bug {
  const { app, serverPackage, versions, gitHubPath, newestPackages } = definition;
  // Splits `ioredis@5.3.0 5.3.1` at the `@` and at the space. The lookbehind keeps the leading `@` of a scoped name.
  const [packageName, buggyVersion, fixedVersion] = versions.split(/(?<=.)@| /);
  const formatPackage = (version = 'latest'): string => `${packageName}@${version}`;
  const packagesByVersion: Readonly<Record<BugVersion, string>> = {
    buggy: formatPackage(buggyVersion),
    fixed: formatPackage(fixedVersion),
    newest: newestPackages ?? formatPackage(),
  };

  return {
    reportUrl: `https://github.com/${gitHubPath}`,
    targetFile: 'library.yml',
    getVariables: (version) => ({ APP: app, SERVER: serverPackage, PACKAGE: packagesByVersion[version] }),
  };
}
