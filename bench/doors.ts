/**
 * What tokens and TLS cost: the same writes to open nodes, to nodes with a file of tokens, and to nodes that also have
 * a certificate. The loads are those of the suites `write` (one node alone) and `cluster` (five nodes, clients spread
 * over them).
 *
 * Each contender has nodes of its own. So all nodes get the same number of turns, and V8 optimises each for one way.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { initTls } from '../node/certificates.ts';
import { runToken } from '../node/token-command.ts';
import { UsageError } from '../sim/usage-error.ts';
import { startNodes } from './cluster/aethel.ts';
import { SERVERS, type Contender } from './cluster/contender.ts';
import type { Ground } from './cluster/ground.ts';
import { compareInTurns } from './cluster/turns.ts';
import type { Row, RunOptions, Suite } from './suite.ts';

/** Nodes, by the names that `--only` takes. */
const PARTS = { write: 1, cluster: SERVERS } as const;
const ALL = 'all';
const OPEN = 'open';
/** The share of the open nodes' rate that must be left. */
const BARS = { tokens: 0.97, TLS: 0.85 } as const;

export const doors: Suite = {
  name: 'doors',
  describe: 'what tokens and TLS cost a write, on one node and on five',
  packages: [],
  size: { what: 'rounds', usual: 30 },
  options: { only: { value: ALL, describe: 'one part of it: write or cluster' } },
  bars: Object.keys(PARTS).flatMap((part) =>
    Object.entries(BARS).map(([door, atLeast]) => ({
      what: `${part}, ${door}`,
      against: OPEN,
      limit: { atLeast },
    })),
  ),
  leavesOut: (what, { only }) => only !== ALL && !what.startsWith(`${only},`),
  run,
};

async function run(options: RunOptions): Promise<readonly Row[]> {
  const only = options.options['only'];
  const parts = Object.entries(PARTS).filter(([part]) => only === ALL || only === part);
  if (parts.length === 0) throw new UsageError(`--only is write or cluster, not ${JSON.stringify(only)}`);
  const rows: Row[] = [];
  for (const [part, count] of parts)
    rows.push(...(await compareInTurns(part, (ground) => startContenders(ground, count), options)));
  return rows;
}

/** @returns the open nodes first */
async function startContenders(ground: Ground, count: number): Promise<readonly Contender[]> {
  const at = (name: string): string => join(ground.directory, name);
  const token = runToken(['add', 'bench', 'read', 'write:bench-'], at('tokens'));
  await initTls(at('authority'), at('tls'), []);
  const ca = readFileSync(at('tls/ca.pem'), 'utf8');
  const withTokens = { AETHEL_API_TOKENS_FILE: at('tokens'), AETHEL_API_READS: 'open' };
  const certificate = { AETHEL_TLS_CERT_FILE: at('tls/node.pem'), AETHEL_TLS_KEY_FILE: at('tls/node.pem') };
  const open = await startNodes(ground, count, {});
  const guarded = await startNodes(ground, count, withTokens);
  const secured = await startNodes(ground, count, { ...withTokens, ...certificate });
  return [
    open({ name: OPEN, about: 'no token' }),
    guarded({ name: 'tokens', about: 'a token of a file', token }),
    secured({ name: 'TLS', about: 'the same token in TLS 1.3', token, ca }),
  ];
}
