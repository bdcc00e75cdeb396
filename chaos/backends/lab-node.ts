/**
 * What faults can do to a real node besides killing, stopping and freezing it. Processes and containers each have their
 * own way.
 */
import type { ClusterNode, NodeState } from '../core/cluster.ts';
import type { Disk } from './disk.ts';

/** `silent`: the connection was accepted and nothing came. `refused`: there was no connection. */
export type Answer = 'answered' | 'silent' | 'refused';

/** What faults of a whole process need. Any container can do this. */
export interface Process extends Pick<ClusterNode, 'name' | 'state' | 'kill' | 'stop' | 'freeze' | 'thaw'> {
  start(): Promise<{ readonly launchedAt: number }>;
  status(): Promise<ProcessStatus>;
  /** How its port reacts to a request; null: the lab has no request for it now. */
  ask(limitMs: number): Promise<Answer | null>;
  /** Waits while a restart policy is bringing it back. */
  awaitRestart?(): Promise<void>;
}

/** As the engine or the operating system reports it. */
export interface ProcessStatus {
  readonly state: NodeState;
  /** differs for each start; null: it does not run */
  readonly life: string | null;
}

export interface LabNode extends ClusterNode, Omit<Process, keyof ClusterNode> {
  /** Kills it and starts it again at another address. @returns both addresses */
  startElsewhere(): Promise<{ readonly launchedAt: number; readonly from: string; readonly to: string }>;
  /** Starts this many busy processes where the node runs. */
  hog(count: number): Promise<Hogs>;
  /** Runs a bash script in the state directory of the stopped node. @returns its output. Throws if it fails. */
  onState(script: string): Promise<string>;
}

/** A node that can have a clock and a disk of its own. Only containers can. */
export interface EquippedNode extends LabNode {
  /** when its process was created, ms since the epoch */
  readonly launchedAt: number;
  /** Writes the file that tells libfaketime what time it is. Throws FaultError if the node uses the machine's clock. */
  setClock(text: string): Promise<void>;
  /** its own time, now, ms since the epoch; null: it does not answer */
  time(): Promise<number | null>;
  /** the lab's disk that holds its state; null: none */
  readonly disk: Disk | null;
  /** Writes a value of this length under a trial key. @returns whether it was accepted, and the answer as text */
  tryWrite(characters: number): Promise<{ readonly taken: boolean; readonly said: string }>;
}

export interface Hogs {
  /** how many are still running */
  alive(): Promise<number>;
  /** processor time in ms that they have used; in a container, that of the whole container */
  cpuMs(): Promise<number>;
  stop(): Promise<void>;
}

/** A hog exits by itself after this time, in case the lab has died. */
export const HOG_SECONDS_MAX = 600;

/** libfaketime reads its file once a second; until then the old clock goes on. */
export const CLOCK_READ_EVERY_MS = 1_000;

/** Makes a node run on the clock that `file` sets; the monotonic clock stays the machine's. */
export function clockEnvironment(library: string, file: string): Readonly<Record<string, string>> {
  return {
    LD_PRELOAD: library,
    FAKETIME_TIMESTAMP_FILE: file,
    FAKETIME_CACHE_DURATION: String(CLOCK_READ_EVERY_MS / 1000),
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
  };
}
