/** Real bugs that their authors have fixed. Both versions of each can be installed. */
import path from 'node:path';
import { condaFile } from '../../test/support/conda.ts';

export interface Bug {
  readonly report: string;
  /** in this folder */
  readonly target: string;
  /** the variables of the compose files, for each version */
  readonly buggy: () => Readonly<Record<string, string>>;
  readonly fixed: Bug['buggy'];
  readonly newest: Bug['buggy'];
}

export const BUGS: Readonly<Record<string, Bug>> = {
  ioredis: library('ioredis', 'redis-server', 'ioredis@5.3.0 5.3.1', 'redis/ioredis/issues/1718'),
  'node-redis': library('node-redis', 'redis-server', 'redis@5.9.0 5.10.0', 'redis/node-redis/issues/3108'),
  postgres: library('postgres', 'postgresql', 'postgres@3.4.1 3.4.2', 'porsager/postgres/issues/658'),
  bullmq: {
    ...library('bullmq', 'redis-server', 'bullmq@5.7.13 5.7.14', 'taskforcesh/bullmq/commit/2cf12b3622b0'),
    // Version 6 does not bring its client.
    newest: () => ({ APP: 'bullmq', SERVER: 'redis-server', PACKAGE: 'bullmq@latest ioredis@latest' }),
  },
  etcd: {
    report: 'https://github.com/etcd-io/etcd/issues/14370',
    target: 'etcd.yml',
    buggy: () => ({ SERVER: 'etcd-server', ETCD: path.dirname(condaFile('etcd=3.4.16', 'bin/etcd')) }),
    fixed: () => ({ SERVER: 'etcd-server' }),
    newest: () => ({ SERVER: 'etcd-server' }),
  },

  // These five were chosen from change logs by somebody who had not run the sweep.
  memjs: library('memjs', 'memcached', 'memjs@1.3.0 1.3.1', 'memcachier/memjs/pull/170'),
  'node-fetch': library(
    'node-fetch',
    'nginx-light',
    'node-fetch@2.6.7 2.6.8',
    'node-fetch/node-fetch/pull/1172',
  ),
  nats: library('nats', 'nats-server', 'nats@2.6.1 2.7.1', 'nats-io/nats.js/commit/b6b295024777'),
  mysql2: library(
    'mysql2',
    'mariadb-server',
    'mysql2@3.23.2 3.23.3',
    'sidorares/node-mysql2/commit/508a731eb077',
  ),
  mariadb: library(
    'mariadb',
    'mariadb-server',
    'mariadb@3.1.0 3.1.1',
    'mariadb-corporation/mariadb-connector-nodejs/commit/c016856c603a',
  ),
};

/** @param app in ./apps. @param server a package of Debian. @param versions like `name@buggy fixed` */
function library(app: string, server: string, versions: string, onGitHub: string): Bug {
  const [name, buggy, fixed] = versions.split(/(?<=.)@| /);
  const of =
    (version = 'latest') =>
    () => ({ APP: app, SERVER: server, PACKAGE: `${name}@${version}` });
  return {
    report: `https://github.com/${onGitHub}`,
    target: 'library.yml',
    buggy: of(buggy),
    fixed: of(fixed),
    newest: of(),
  };
}
