/**
 * What faults can do to a real node besides killing, stopping and freezing it. Processes and containers each have their
 * own way.
 */
import type { ClusterNode, StartReport } from '../kernel/cluster.ts';

export interface LabNode extends ClusterNode {
  /** when its process was made, ms since the epoch */
  readonly launchedAt: number;
  /** Kills it and starts it again at another address. @returns both addresses */
  startElsewhere(): Promise<{ readonly launchedAt: number; readonly from: string; readonly to: string }>;
  /** Ends it, and starts the version under test on the same state. */
  upgrade(): Promise<StartReport>;
  /** Starts this many busy processes where the node runs. */
  hog(count: number): Promise<Hogs>;
  /**
   * Writes the file that tells libfaketime what time it is. Throws FaultError where the node has the machine's clock.
   */
  setClock(text: string): Promise<void>;
  /** its own time, now, ms since the epoch; null: it does not say */
  time(): Promise<number | null>;
  /** Fills what is left of its disk. Throws FaultError where the disk is not its own. */
  fillDisk(): Promise<void>;
  emptyDisk(): Promise<void>;
  freeBytes(): Promise<number>;
  /**
   * Writes a value of so many characters, under the lab's own key. @returns whether it was taken, and the answer in
   * words
   */
  tryWrite(characters: number): Promise<{ readonly taken: boolean; readonly said: string }>;
  /** Copies the store of the stopped node, then damages it. */
  damageStore(how: 'torn' | 'flipped', seed: number): Promise<Damage>;
  /** Gives the stopped node the copy back. */
  restoreStore(): Promise<void>;
  /** Runs a bash script in the state directory of the stopped node. @returns its output. Throws if it fails. */
  onState(script: string): Promise<string>;
}

/** The program that runs the recorded previous version, from the project's root, and what it prints at its start. */
export const PREVIOUS_VERSION = {
  program: 'test/versions/node.ts',
  firstLine: 'This is the previous version.',
} as const;

export interface Hogs {
  /** how many of them live */
  alive(): Promise<number>;
  /** processor time that they, or everything beside them in their container, have used, ms */
  cpuMs(): Promise<number>;
  stop(): Promise<void>;
}

/** After it, a hog ends by itself: the lab may have died. */
export const HOG_SECONDS_MAX = 600;

/** What was done to the store's file; offsets and sizes in bytes, digests of the whole file. */
export interface Damage {
  readonly bytes: number;
  readonly at: number;
  readonly before: string;
  readonly after: string;
}

/** LMDB's two heads lie there; a store without them is no store, which is another fault. */
const HEAD_BYTES = 8_192;

/**
 * Where a file of so many bytes is damaged: the same place for the same seed. @returns a byte behind the heads, and one
 * of its bits
 */
export function placeOfDamage(seed: number, bytes: number): { readonly at: number; readonly bit: number } {
  // One step of splitmix32: neighbouring seeds lead far apart.
  let mixed = (seed + 0x9e37_79b9) >>> 0;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x21f0_aaad);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a_2d97);
  const share = ((mixed ^ (mixed >>> 15)) >>> 0) / 0x1_0000_0000;
  return { at: HEAD_BYTES + Math.floor(share * Math.max(0, bytes - HEAD_BYTES)), bit: mixed & 7 };
}

/** libfaketime reads its file once a second; until then the old clock goes on. */
export const CLOCK_READ_EVERY_MS = 1_000;

/** Makes a node run on the clock that `file` tells; the monotonic clock stays the machine's. */
export function clockEnvironment(library: string, file: string): Readonly<Record<string, string>> {
  return {
    LD_PRELOAD: library,
    FAKETIME_TIMESTAMP_FILE: file,
    FAKETIME_CACHE_DURATION: String(CLOCK_READ_EVERY_MS / 1000),
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
  };
}
