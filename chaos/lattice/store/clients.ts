/**
 * The lattice's clients: the set workload on every node, and the scripts in turn. They run from the steady state to the
 * end, whatever faults do. A script that hangs holds up no other. It misses its own turns, so the load falls when
 * the machine is slow.
 */
import { allOrFirstError } from '../../plugin.ts';
import type { Pace } from '../settings.ts';
import { Abandoned, Session } from './session.ts';
import { SCRIPTS } from './scripts.ts';
import type { UniqueFacts } from './unique-facts.ts';
import { Loops } from '../loops.ts';
import type { ClientModules } from '../loops.ts';

/** At the default pace, each of these keys is used ten seconds after it was written. */
const AGED_KEYS = 12;
const WARM_UP = { tries: 50, budgetMs: 20_000, pauseMs: 50 };

export class StoreClients {
  readonly #modules: ClientModules;
  readonly #facts: UniqueFacts;
  readonly #options: Pace;
  readonly #loops: Loops;
  readonly #stopping = new AbortController();
  /** by script */
  readonly #running = new Map<string, Promise<unknown>>();
  readonly #aged: string[] = [];
  #runs = 0;

  constructor(modules: ClientModules, facts: UniqueFacts, options: Pace) {
    this.#modules = modules;
    this.#facts = facts;
    this.#options = options;
    this.#loops = new Loops(modules.time);
  }

  /**
   * Resolves when every script has run to its end once, so that each checker has something to judge in any scenario.
   * If a script never does, the run goes on, and its checker says what is missing.
   */
  async start(): Promise<void> {
    const { members } = this.#modules;
    const { scriptEveryMs, bulk } = this.#options;
    const scripts = Object.entries(SCRIPTS);
    this.#facts.start();
    await this.#warmUp('aged/', async (run) => {
      const keys = Array.from({ length: AGED_KEYS }, (_, i) => run.key(String(i)));
      if ((await run.batch(run.here, keys)) === 'fail') throw new Abandoned();
      this.#aged.push(...keys);
    });
    await Promise.all(scripts.map(([prefix, script]) => this.#warmUp(prefix, script)));

    let turn = 0;
    this.#loops.every(scriptEveryMs, 0, async () => {
      const next = scripts[turn++ % scripts.length];
      if (next === undefined || this.#running.has(next[0])) return;
      const running = this.#run(...next, false);
      this.#running.set(next[0], running);
      // A run that has met a bug of the lab stays, so that `stop` throws its error.
      running.then(() => this.#running.delete(next[0])).catch(() => undefined);
    });
    if (bulk === undefined) return;
    this.#loops.everyMember(members, bulk.everyMs, (member) => {
      const batch = (this.#runs += 1);
      const keys = Array.from({ length: bulk.size }, (_, i) => `bulk/${batch}/${i}`);
      return this.#modules.recorder.batch(member, keys);
    });
  }

  /** Resolves when every operation has its outcome. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([this.#loops.stop(), this.#facts.stopWriting()]);
    await allOrFirstError([...this.#running.values()]);
  }

  async #warmUp(prefix: string, script: (run: Session) => Promise<void>): Promise<void> {
    const { time, signal } = this.#modules;
    const endAt = time.now() + WARM_UP.budgetMs;
    for (let left = WARM_UP.tries; left > 0 && time.now() < endAt; left -= 1) {
      signal.throwIfAborted();
      if (await this.#run(prefix, script, true)) return;
      await time.wait(WARM_UP.pauseMs, signal);
    }
  }

  /** @returns whether it has run to its end */
  async #run(name: string, script: (run: Session) => Promise<void>, isHurried: boolean): Promise<boolean> {
    const prefix = `${name}${(this.#runs += 1)}/`;
    const signal = AbortSignal.any([this.#stopping.signal, this.#modules.signal]);
    try {
      await script(new Session(this.#modules, { prefix, isHurried, aged: this.#aged, signal }));
      return true;
    } catch (error) {
      if (error instanceof Abandoned) return false;
      throw error;
    }
  }
}
