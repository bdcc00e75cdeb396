/** Adapts the single writes of ../cluster, which both systems implement over plain HTTP, to the interface `Api`. */
import type { ClusterUnderTest } from '../cluster/cluster-under-test.ts';
import { writeIfAbsent } from '../cluster/load.ts';
import type { Api } from './system.ts';

/** The values must need no escapes in JSON. */
export function createHttpWrites(
  cluster: ClusterUnderTest,
  serverIndex: number,
): Pick<Api, 'put' | 'create'> {
  return {
    put: (key, value) => cluster.put(serverIndex, key, `"${value}"`),
    create: (key, value) => writeIfAbsent(cluster, serverIndex, key, `"${value}"`),
  };
}
