/** What the ledger's commands share: the exit codes, their common flags, and their access to files and the network. */
import type { KeyObject } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { createProxyFetch } from '../../node/system/network/proxy-fetch.ts';
import type { ConfigDirectory } from '../config-directory.ts';
import type { LedgerSigner } from '../signer.ts';

/** `usage` is also the exit code for any other error, and for an audit that cannot reach a verdict. */
export const EXIT_CODES = { violation: 1, usage: 2, interrupted: 130 } as const;

export interface CommonOptions {
  readonly dir: string;
  readonly latticeTokenFile?: string;
}

// The file name `-` stands for standard input. That input is read here, asynchronously, because a synchronous read of a
// pipe can fail with EAGAIN.
const standardInput = process.argv.includes('-') ? await text(process.stdin) : '';

/** All requests share one `fetch`, so that they all pause after a proxy has refused the login. */
let sharedProxyFetch: typeof fetch | undefined;

/** @throws If a proxy variable is invalid. Commands that send no request never call this, and so ignore the mistake. */
export function getProxyFetch(): typeof fetch {
  sharedProxyFetch ??= createProxyFetch(process.env);
  return sharedProxyFetch;
}

export function requireOperatorKey(directory: ConfigDirectory, signer: LedgerSigner): KeyObject {
  const operatorKey = directory.findPrivateKey(signer.genesis.operator_key);
  if (operatorKey !== undefined) return operatorKey;

  throw new Error(
    `${directory.path} does not contain the operator's private key. ` +
      'Set --dir to the directory "operator" that `init` created.',
  );
}

/** Returns the API token of the key-value nodes, or undefined if the user has named no token file. */
export function readNodeToken({ latticeTokenFile }: CommonOptions): string | undefined {
  return latticeTokenFile === undefined ? undefined : readFileOrStdin(latticeTokenFile).trim();
}

export function readFileOrStdin(file: string): string {
  return file === '-' ? standardInput : readFileSync(file, 'utf8');
}
