/**
 * What tokens and TLS cost: the same writes to open nodes, to nodes with a file of tokens, and to nodes that also have
 * a certificate. The loads are those of the suites `write` (one node alone) and `cluster` (five nodes, clients spread
 * over them).
 *
 * Each contender has nodes of its own. So all nodes get the same number of turns, and V8 optimises each for one
 * configuration. V8's optimisation alone makes two processes differ by a few percent, so the single node is measured in
 * several copies.
 *
 * The part `floor` shows what TLS costs in Node without our code. It has no bar.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { initTls } from '../node/certificates.ts';
import { runToken } from '../node/token-command.ts';
import { UsageError } from '../sim/usage-error.ts';
import { startNodes } from './cluster/aethel.ts';
import { startConstant } from './cluster/constant.ts';
import { SERVERS, type Contender } from './cluster/contender.ts';
import type { Ground } from './cluster/ground.ts';
import { compareInTurns } from './cluster/turns.ts';
import type { Row, RunOptions, Suite } from './suite.ts';

/** By the names that `--only` takes. */
const PARTS: Readonly<Record<string, (ground: Ground, doors: Doors) => Promise<readonly Contender[]>>> = {
  write: async (ground, doors) => {
    const all: Contender[] = [];
    for (let copy = 0; copy < COPIES; copy += 1) all.push(...(await startContenders(ground, doors, 1)));
    return all;
  },
  cluster: (ground, doors) => startContenders(ground, doors, SERVERS),
  floor: async (ground, doors) => [
    await startConstant(ground, OPEN),
    await startConstant(ground, 'TLS', doors),
  ],
};
const COPIES = 4;
const ALL = 'all';
const OPEN = 'open';
/** The share of the open nodes' rate that must remain. */
const BARS = { tokens: 0.97, TLS: 0.85 } as const;

export const doors: Suite = {
  name: 'doors',
  describe: 'what tokens and TLS cost a write, on one node and on five',
  packages: [],
  size: { what: 'rounds', usual: 30 },
  options: { only: { value: ALL, describe: 'one part of it: write, cluster or floor' } },
  bars: ['write', 'cluster'].flatMap((part) =>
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
  if (parts.length === 0)
    throw new UsageError(`--only is write, cluster or floor, not ${JSON.stringify(only)}`);
  const rows: Row[] = [];
  for (const [part, start] of parts)
    rows.push(
      ...(await compareInTurns(part, async (ground) => start(ground, await makeDoors(ground)), options)),
    );
  return rows;
}

interface Doors {
  readonly token: string;
  readonly tokensFile: string;
  /** of certificate and key */
  readonly file: string;
  /** PEM */
  readonly ca: string;
}

async function makeDoors({ directory }: Ground): Promise<Doors> {
  const at = (name: string): string => join(directory, name);
  const token = runToken(['add', 'bench', 'read', 'write:bench-'], at('tokens'));
  await initTls(at('authority'), at('tls'), []);
  return {
    token,
    tokensFile: at('tokens'),
    file: at('tls/node.pem'),
    ca: readFileSync(at('tls/ca.pem'), 'utf8'),
  };
}

/** @returns the open nodes first */
async function startContenders(ground: Ground, doors: Doors, count: number): Promise<readonly Contender[]> {
  const { token, tokensFile, file, ca } = doors;
  const withTokens = { AETHEL_API_TOKENS_FILE: tokensFile, AETHEL_API_READS: 'open' };
  const certificate = { AETHEL_TLS_CERT_FILE: file, AETHEL_TLS_KEY_FILE: file };
  const open = await startNodes(ground, count, {});
  const guarded = await startNodes(ground, count, withTokens);
  const secured = await startNodes(ground, count, { ...withTokens, ...certificate });
  return [
    open({ name: OPEN, about: 'no token' }),
    guarded({ name: 'tokens', about: 'a token of a file', token }),
    secured({ name: 'TLS', about: 'the same token in TLS 1.3', token, ca }),
  ];
}
