/** What a lung needs of the simulated machine that it is in. */
import type { Input } from '../node/protocol/inputs-effects.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import type { Planned } from './heap.ts';

export interface Machine {
  readonly id: NodeId;
  /** its place in the world, from 0 */
  readonly number: number;
  readonly isUp: boolean;
  /** increases with every start and kill, so that events scheduled before a restart do not run after it */
  readonly life: number;
  step(input: Input): void;
  /** Handles an arrival: at once, or when a stalled machine resumes. A machine that is down drops it. */
  receive(run: () => void): void;
  /** Schedules a callback by this machine's drifting clock. It does not run if the machine is killed first. */
  later(ms: number, run: () => void): Planned;
}
