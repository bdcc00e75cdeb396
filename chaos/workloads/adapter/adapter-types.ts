/** What a module must export to be an adapter. The package aethel-chaos exports these types. */

/** One operation on one node. */
export interface AdapterCall {
  readonly node: AdapterNode;
  readonly key: string;
  /** the variables of the target and the scenario */
  readonly variables: Readonly<Record<string, string>>;
  /** aborted when the lab no longer waits */
  readonly signal: AbortSignal;
}

/**
 * What a module exports as `adapter`. A write resolves with true if it was acknowledged, and with false only if it is
 * certain that nothing was written. In every other case it rejects, and checkers assume that it may have happened.
 */
export interface Adapter {
  /** @returns null if the key has no value */
  read(call: AdapterCall): Promise<string | null>;
  write(call: AdapterCall, value: string): Promise<boolean>;
  /** writes only if the key has the value `from`. @returns `mismatch` if it had another, false for other refusals */
  cas?(call: AdapterCall, from: string, value: string): Promise<boolean | 'mismatch'>;
  /** keys that have a value; if they are thousands, the lab reads only a sample of their values */
  list?(call: AdapterCall): Promise<readonly string[]>;
  /** atomically takes 1 from the account `from` and adds 1 to `to`; accounts start at 0, and may be negative */
  transfer?(call: AdapterCall, from: string, to: string): Promise<boolean>;
  /** @returns all accounts at one moment; those at 0 may be left out */
  balances?(call: AdapterCall): Promise<Readonly<Record<string, number>>>;
}

/** The part of a node that a probe or an adapter needs. */
export interface AdapterNode {
  readonly name: string;
  /** @param role absent: the port for clients */
  endpoint(role?: string): { readonly host: string; readonly port: number };
  /** whether the port is open, as seen from inside the node. @param role absent: the port for clients */
  listens(role?: string, signal?: AbortSignal): Promise<boolean>;
  exec(command: readonly string[]): Promise<{ readonly exitCode: number; readonly output: string }>;
}
