/**
 * The interface through which the simulated transports (p2p.ts, http.ts and exchanges.ts) use the machine that they run
 * on. The class `Host` in host.ts implements it.
 */
import type { Input } from '../node/protocol/inputs-effects.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import type { ScheduledEvent } from './event-heap.ts';

export interface Machine {
  readonly id: NodeId;
  /** The machine's index among all simulated machines, starting at 0. It also serves as its network address. */
  readonly number: number;
  /** Whether the node's process is running. */
  readonly isUp: boolean;
  /**
   * A counter that increases with every start and every kill. A scheduled event remembers the counter's value, and does
   * not run if the value has changed since.
   */
  readonly incarnation: number;

  /** Passes one input to the node's protocol state machine, and performs the resulting effects. */
  step(input: Input): void;
  /**
   * Runs the handler of a packet that has arrived. A stalled machine runs the handler when it resumes, and a machine
   * that is down never runs it.
   */
  receive(handler: () => void): void;
  /**
   * Schedules a callback. The delay is measured on this machine's own clock, which may drift. The callback does not run
   * if the machine is killed first.
   */
  scheduleAfter(delayMs: number, callback: () => void): ScheduledEvent;
}
