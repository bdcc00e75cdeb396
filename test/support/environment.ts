/**
 * Jest's environment for Node, with fast access to the built-in globals.
 *
 * Jest runs each file in a `vm` context. There, every read of `Math` or `Uint8Array` calls into C++, and V8 cannot
 * optimise it away (nodejs/node#31658). A top-level constant of the same name is found first, and costs nothing. Jest's
 * own `sandboxInjectedGlobals` does not work for ES modules.
 */
import { runInContext } from 'node:vm';
import { TestEnvironment } from 'jest-environment-node';

/** A test can spy on their methods, but cannot replace them. So `Date` and the timers are not here. */
const CONSTANT_GLOBALS = `
  Array, ArrayBuffer, BigInt, BigUint64Array, Boolean, Buffer, DataView, Error, Float64Array, Int32Array, JSON, Map,
  Math, Number, Object, Promise, Reflect, Set, String, Symbol, Uint8Array, Uint16Array, Uint32Array, WeakMap, parseInt`;

export default class Environment extends TestEnvironment {
  override async setup(): Promise<void> {
    await super.setup();
    if (this.context !== null) runInContext(`const { ${CONSTANT_GLOBALS} } = globalThis;`, this.context);
  }
}
