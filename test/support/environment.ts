/**
 * Jest's environment for Node, with fast access to the built-in globals. After a failure, it saves the lab's runs.
 *
 * Jest runs each file in a `vm` context. There, every read of `Math` or `Uint8Array` calls into C++, and V8 cannot
 * optimise it away (nodejs/node#31658). A top-level constant of the same name is found first, and costs nothing. Jest's
 * own `sandboxInjectedGlobals` does not work for ES modules.
 */
import { cpSync, globSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { runInContext } from 'node:vm';
import { TestEnvironment } from 'jest-environment-node';

const KEPT = 'chaos-results/failed-tests';

/** A test can spy on their methods, but cannot replace them. So `Date` and the timers are not here. */
const CONSTANT_GLOBALS = `
  Array, ArrayBuffer, BigInt, BigUint64Array, Boolean, Buffer, DataView, Error, Float64Array, Int32Array, JSON, Map,
  Math, Number, Object, Promise, Reflect, Set, String, Symbol, Uint8Array, Uint16Array, Uint32Array, WeakMap, parseInt`;

export default class Environment extends TestEnvironment {
  override async setup(): Promise<void> {
    await super.setup();
    if (this.context !== null) runInContext(`const { ${CONSTANT_GLOBALS} } = globalThis;`, this.context);
  }

  /** Jest calls this before the hooks that remove a test's directories. */
  handleTestEvent({ name }: { readonly name: string }): void {
    if (name === 'test_fn_failure' || name === 'hook_failure') keepRuns();
  }
}

/** Copies each run of a lab out of the tests' temporary directory, which ends with jest. */
function keepRuns(): void {
  const cwd = tmpdir();
  for (const history of globSync('**/history.jsonl', { cwd, exclude: ['**/node_modules'] })) {
    const run = path.dirname(history);
    try {
      cpSync(path.join(cwd, run), path.join(KEPT, run), { recursive: true, force: false });
    } catch (error) {
      // Another test may be removing it.
      console.warn(`${run} is not kept: ${String(error)}`);
    }
  }
}
