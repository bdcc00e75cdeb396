import assert from 'node:assert/strict';

/** A capability that the kind `needs`, so the injector has made sure that it is there. */
export function offered<T>(capability: T | undefined): T {
  assert(capability !== undefined, 'a fault uses a capability that it does not name in `needs`');
  return capability;
}
