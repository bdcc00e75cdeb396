/** A cluster of five servers that the suite writes to, watches and breaks: ours (aethel.ts), or etcd (etcd.ts). */
import type { ChildProcess } from 'node:child_process';

export const SERVERS = 5;

/** A value of a usual size, the same for everybody. */
export const VALUE = '{"n":12345,"text":"a value of a usual size"}';

export interface Contender {
  readonly name: string;
  readonly servers: readonly ChildProcess[];
  /** Resolves when the write is acknowledged. @throws if it is refused or the connection breaks */
  put(server: number, key: string): Promise<void>;
  /** Whether that server has the key in its own state. */
  has(server: number, key: string): Promise<boolean>;
  /** Whether all servers hold the same. */
  isConverged(): Promise<boolean>;
  /** The server whose loss hurts most; any server if there is no leader. */
  leader(): Promise<number>;
  /** Closes the connections. The sandbox stops the servers. */
  close(): void;
}

export function memberOf<T>(members: readonly T[], index: number): T {
  const member = members[index];
  if (member === undefined) throw new RangeError(`no server ${index}`);
  return member;
}
