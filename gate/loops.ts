/** The loops in which clients keep sending requests, and what those clients work with. */
import type { History, Time } from 'aethel-chaos/plugin';
import type { Member, OtherCaller } from './member.ts';
import type { Pacer } from './pacer.ts';
import type { Recorder } from './store/recorder.ts';

export interface ClientModules {
  readonly members: readonly Member[];
  readonly otherCallers: readonly OtherCaller[];
  readonly history: History;
  readonly recorder: Recorder;
  readonly pacer: Pacer;
  readonly time: Time;
  /** 0 ≤ x < 1, from the run's seed */
  readonly random: () => number;
  /** aborted when the run is interrupted */
  readonly signal: AbortSignal;
}

/** Each loop repeats one action, and its turns never overlap. */
export class Loops {
  readonly #time: Time;
  #generation = 0;
  readonly #turns = new Set<Promise<void>>();

  constructor(time: Time) {
    this.#time = time;
  }

  /** @param everyMs a function is asked at each turn. @param offsetMs before the first, to stagger similar loops */
  every(everyMs: number | (() => number), offsetMs: number, turn: () => Promise<void>): void {
    // A turn that fails is reported by `stop`.
    this.#loop(this.#generation, everyMs, offsetMs, turn).catch(() => undefined);
  }

  /** Starts one loop per member, staggered evenly over `everyMs`. A member that is not running skips its turn. */
  everyMember(
    members: readonly Member[],
    everyMs: () => number,
    turn: (member: Member) => Promise<unknown>,
  ): void {
    members.forEach((member, i) =>
      this.every(everyMs, (i / members.length) * everyMs(), async () => {
        if (member.node.state === 'running') await turn(member);
      }),
    );
  }

  /** Resolves when no turn is under way. */
  async stop(): Promise<void> {
    this.#generation += 1;
    await Promise.all(this.#turns);
  }

  async #loop(
    generation: number,
    everyMs: number | (() => number),
    offsetMs: number,
    turn: () => Promise<void>,
  ): Promise<void> {
    await this.#time.wait(offsetMs);
    while (generation === this.#generation) {
      const next = this.#time.wait(typeof everyMs === 'number' ? everyMs : everyMs());
      const turning = turn();
      this.#turns.add(turning);
      await turning;
      this.#turns.delete(turning);
      await next;
    }
  }
}
