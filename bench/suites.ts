/** The suites that `npm run bench -- <suite>` knows. */
import { cluster } from './cluster.ts';
import { failover } from './failover.ts';
import { scale } from './scale.ts';
import type { Suite } from './suite.ts';

export const SUITES: readonly Suite[] = [cluster, failover, scale];
