/**
 * The types for writing an adapter. An adapter is a user's module that reads and writes keys in the system under test.
 * The lab (this fault-injection tool) uses it to generate load and to check the data. The package aethel-chaos exports
 * these types.
 */

/** The context of one operation on one node. */
export interface AdapterCall {
  /** The node to which the adapter must send the operation. */
  readonly node: AdapterNode;
  readonly key: string;
  /** The variables of the target file and the scenario. */
  readonly variables: Readonly<Record<string, string>>;
  /** Aborted when the lab stops waiting for the result. */
  readonly signal: AbortSignal;
}

/**
 * The object that a module exports as `adapter`.
 *
 * A function that writes must resolve with true if the write was acknowledged, and with false only if it is certain
 * that nothing was written. In every other case it must reject. The checkers then assume that the write may or may not
 * have happened.
 */
export interface Adapter {
  /** Returns the value of the key, or null if the key has no value. */
  read(call: AdapterCall): Promise<string | null>;
  /** Sets the value of the key, and overwrites any previous value. */
  write(call: AdapterCall, value: string): Promise<boolean>;
  /**
   * Performs a compare-and-swap, which writes `value` only if the key currently has the value `from`.
   *
   * @returns `mismatch` if the key had another value, and false if the write was refused for any other reason.
   */
  cas?(call: AdapterCall, from: string, value: string): Promise<boolean | 'mismatch'>;
  /** Returns all keys that have a value. If there are thousands of keys, the lab reads the values of only a sample. */
  list?(call: AdapterCall): Promise<readonly string[]>;
  /**
   * Atomically subtracts 1 from the account `from`, and adds 1 to the account `to`. Accounts start at 0, and may become
   * negative.
   */
  transfer?(call: AdapterCall, from: string, to: string): Promise<boolean>;
  /** Returns the balances of all accounts at a single moment. Accounts whose balance is 0 may be omitted. */
  balances?(call: AdapterCall): Promise<Readonly<Record<string, number>>>;
}

/** A node of the system under test, as an adapter or a health probe sees it. */
export interface AdapterNode {
  readonly name: string;
  /**
   * Returns the address at which the lab can reach one of the node's ports.
   *
   * @param role The name of the port in the target file. The default is the port for clients.
   */
  endpoint(role?: string): { readonly host: string; readonly port: number };
  /**
   * Returns whether one of the node's ports is open, as seen from inside the node.
   *
   * @param role The name of the port in the target file. The default is the port for clients.
   */
  listens(role?: string, signal?: AbortSignal): Promise<boolean>;
  /** Runs a command in the node's container. */
  exec(command: readonly string[]): Promise<{ readonly exitCode: number; readonly output: string }>;
}
