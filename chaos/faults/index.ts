/** The kinds of fault that every target has. A new one is a file here and a line below. */
import type { FaultKind } from '../core/fault-kind.ts';
import { clock } from './clock.ts';
import { corrupt } from './corrupt.ts';
import { cpuHog } from './cpu-hog.ts';
import { crash } from './crash.ts';
import { diskFull } from './disk-full.ts';
import { dns } from './dns.ts';
import { freeze } from './freeze.ts';
import { kill, stop } from './kill.ts';
import { latency } from './latency.ts';
import { link } from './link.ts';
import { loss } from './loss.ts';
import { partition } from './partition.ts';
import { powerLoss } from './power-loss.ts';
import { restartElsewhere } from './restart-elsewhere.ts';
import { restart } from './restart.ts';
import { backup, restore, wipe } from './state.ts';
import { syscall } from './syscall.ts';

export const BUILT_IN_FAULTS: readonly FaultKind[] = [
  partition,
  loss,
  latency,
  link,
  dns,
  kill,
  stop,
  crash,
  freeze,
  restart,
  restartElsewhere,
  clock,
  cpuHog,
  diskFull,
  powerLoss,
  syscall,
  corrupt,
  backup,
  restore,
  wipe,
];
