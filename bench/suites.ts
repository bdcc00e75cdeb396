/** The suites that `npm run bench -- <suite>` knows. */
import { backup } from './backup.ts';
import { cluster } from './cluster.ts';
import { doors } from './doors.ts';
import { failover } from './failover.ts';
import { hostile } from './hostile.ts';
import { merkle } from './merkle.ts';
import { scale } from './scale.ts';
import { startup } from './startup.ts';
import { strangers } from './strangers.ts';
import type { Suite } from './suite.ts';
import { sync } from './sync.ts';
import { write } from './write.ts';

export const SUITES: readonly Suite[] = [
  backup,
  cluster,
  doors,
  failover,
  hostile,
  merkle,
  scale,
  startup,
  strangers,
  sync,
  write,
];
