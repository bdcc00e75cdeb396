/** What a fuzzer is, and how bytes are mutated. */
import { pickIntegerBelow, type Rng } from '../../../sim/rng.ts';

export interface Fuzzer {
  /**
   * Makes one input from the generator, and tries it.
   *
   * @returns null when the claim held
   */
  readonly attempt: (rng: Rng) => Promise<Failure | null>;
  readonly close?: () => Promise<void>;
}

export interface Failure {
  readonly what: string;
  /** as it was sent: text, or bytes in hex */
  readonly input: string;
}

/** Numbers that sit at the edges of fields of one to eight bytes. */
const EDGES = [0x00, 0x01, 0x7f, 0x80, 0xfe, 0xff];

const MUTATIONS: readonly ((bytes: Buffer, at: number, rng: Rng) => Buffer)[] = [
  (bytes, at, rng) => replaced(bytes, at, 1, Buffer.of((bytes[at] ?? 0) ^ (1 << pickIntegerBelow(rng, 8)))),
  (bytes, at, rng) => replaced(bytes, at, 1, Buffer.of(pickIntegerBelow(rng, 256))),
  (bytes, at, rng) => {
    const length = 1 + pickIntegerBelow(rng, 8);
    return replaced(bytes, at, length, Buffer.alloc(length, EDGES[pickIntegerBelow(rng, EDGES.length)]));
  },
  (bytes, at, rng) => replaced(bytes, at, 1 + pickIntegerBelow(rng, 40), Buffer.alloc(0)),
  (bytes, at, rng) => replaced(bytes, at, 0, bytes.subarray(at, at + 1 + pickIntegerBelow(rng, 40))),
  (bytes, at) => bytes.subarray(0, at),
];

/** One to four changes: flipped bits, other bytes, pieces cut out, doubled or cut off. */
export function mutated(bytes: Uint8Array, rng: Rng): Buffer {
  let result = Buffer.from(bytes);
  for (let left = 1 + pickIntegerBelow(rng, 4); left > 0; left -= 1) {
    const mutate = MUTATIONS[pickIntegerBelow(rng, MUTATIONS.length)];
    if (mutate !== undefined)
      result = Buffer.from(mutate(result, pickIntegerBelow(rng, result.length + 1), rng));
  }
  return result;
}

export function oneOf<T>(rng: Rng, some: readonly [T, ...T[]]): T {
  return some[pickIntegerBelow(rng, some.length)] ?? some[0];
}

function replaced(bytes: Buffer, at: number, length: number, by: Uint8Array): Buffer {
  return Buffer.concat([bytes.subarray(0, at), by, bytes.subarray(at + length)]);
}
