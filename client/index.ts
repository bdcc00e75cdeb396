/** A client for Aethel Lattice. README.md shows how to use it. */
export { LatticeClient } from './client.ts';
export type { ClientOptions, PutOptions, Range, WriteOptions } from './options.ts';
export { LatticeError, UnknownOutcomeError } from './errors.ts';
export { isConnectError } from './failures.ts';
export type {
  Acknowledgement,
  BatchEntry,
  Change,
  Entry,
  Json,
  Sibling,
  Written,
  WrittenBatch,
} from './types.ts';
