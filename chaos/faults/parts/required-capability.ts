/** Provides the assertion with which faults use the optional methods (capabilities) of a node or a network. */
import assert from 'node:assert/strict';

/**
 * Asserts that an optional capability, or the result of calling it, is defined, and returns that value.
 *
 * A kind of fault declares the capability that it uses in its field `needs`, and the lab creates the fault only on a
 * cluster that has this capability. An undefined value is therefore a bug in the definition of the fault.
 */
export function requireCapability<T>(capability: T | undefined): T {
  assert(
    capability !== undefined,
    'a fault uses a capability that this cluster lacks. Name the ' +
      "capability in `needs` in the fault's definition",
  );
  return capability;
}
