/**
 * The lattice's clients: the set workload on every node, generated operations, a watch of their keys, and the scripts
 * in turn. They run from the steady state to the end, whatever faults do. A script that hangs holds up no other. It
 * misses its own turns, so the load falls when the machine is slow.
 */
import { waitForAll } from '../util/errors.ts';
import { Generator } from './generator.ts';
import { Abandoned, Session } from './session.ts';
import { SCRIPTS } from './scripts.ts';
import type { UniqueFacts } from './unique-facts.ts';
import { WATCH_PREFIX, Watcher } from './watch.ts';

import { LoopGroup } from '../loops.ts';
import type { ClientDependencies } from '../loops.ts';

/** The least time between two turns of the watch. */
const WATCH_EVERY_MS = 500;
const WARM_UP = { tries: 50, budgetMs: 20_000, pauseMs: 50 };

export class StoreClients {
  readonly #modules: ClientDependencies;
  readonly #facts: UniqueFacts;
  readonly #loops: LoopGroup;
  readonly #stopping = new AbortController();
  /** by script */
  readonly #running = new Map<string, Promise<unknown>>();
  readonly #generator: Generator;
  readonly #watcher: Watcher;
  #runs = 0;

  constructor(modules: ClientDependencies, facts: UniqueFacts) {
    this.#modules = modules;
    this.#facts = facts;
    this.#loops = new LoopGroup(modules.time);
    this.#generator = new Generator(modules);
    this.#watcher = new Watcher(modules, this.#generator);
  }

  /**
   * Resolves when every script has run to its end once, so that each checker has something to judge in any scenario.
   * If a script never does, the run goes on, and its checker says what is missing.
   */
  async start(): Promise<void> {
    const { members, pacer } = this.#modules;
    const { bulk } = pacer.pace;
    const scripts = Object.entries(SCRIPTS);
    this.#facts.start();
    this.#loops.startLoop(
      pacer.createIntervalGetter((pace) => pace.operationEveryMs),
      0,
      async () => this.#generator.step(),
    );
    const watch = (run: Session): Promise<void> => this.#watcher.turn(run);
    await Promise.all([
      ...scripts.map(([prefix, script]) => this.#warmUp(prefix, script)),
      this.#warmUp(WATCH_PREFIX, watch),
    ]);

    this.#loops.startLoop(WATCH_EVERY_MS, 0, async () => void (await this.#run(WATCH_PREFIX, watch, false)));
    let turn = 0;
    this.#loops.startLoop(
      pacer.createIntervalGetter((pace) => pace.scriptEveryMs),
      0,
      async () => {
        const next = scripts[turn++ % scripts.length];
        if (next === undefined || this.#running.has(next[0])) return;
        const running = this.#run(...next, false);
        this.#running.set(next[0], running);
        // A run that has met a bug of the lab stays, so that `stop` throws its error.
        running.then(() => this.#running.delete(next[0])).catch(() => undefined);
      },
    );
    if (bulk === undefined) return;
    this.#loops.startLoopPerMember(
      members,
      pacer.createIntervalGetter(() => bulk.everyMs),
      (member) => {
        const batch = (this.#runs += 1);
        const keys = Array.from({ length: bulk.size }, (_, i) => `bulk/${batch}/${i}`);
        return this.#modules.recorder.batch(member, keys);
      },
    );
  }

  /** Resolves when every operation has its outcome. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([this.#loops.stop(), this.#facts.stopWriting()]);
    await waitForAll([...this.#running.values(), this.#generator.stop()]);
  }

  /** Call it when the state no longer changes. */
  readFinal(): Promise<void> {
    return this.#watcher.finish();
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
      await script(new Session(this.#modules, { prefix, isHurried, signal }));
      return true;
    } catch (error) {
      if (error instanceof Abandoned) return false;
      throw error;
    }
  }
}
