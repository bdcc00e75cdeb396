/** `audit`: prints what operators did with a node, and checks that nothing was changed or removed. */
import { join } from 'node:path';
import { readFileSync } from 'node:fs';
import { codeOf, CommandError, EXIT } from '../errors.ts';
import type { EntriesResponse } from '../http/schemas.ts';
import { checkAuditLog, describeProblem, type AuditProblem } from '../observe/audit-check.ts';
import { AUDIT_FILE } from '../observe/audit-log.ts';
import type { NodeId } from '../protocol/ids.ts';
import { auditEndKey } from '../protocol/members/audit-end.ts';
import type { Call, Command } from './command.ts';
import { visible } from './entries.ts';
import { statusOf } from './node-commands.ts';
import { settingOf } from './settings.ts';

export const AUDIT_COMMAND: Command = {
  name: 'audit',
  summary: 'print what operators did with a node, and check that nothing was changed',
  args: '[file]',
  options: [
    [
      '--acknowledge <gap>',
      'record in the log that you know of this gap; it is still reported, but exits with 0',
    ],
    ['--reason <text>', 'why the lines are missing; needed with --acknowledge'],
  ],
  asksNode: true,
  help:
    'Without a file, it reads the log of the node here, and asks the cluster where that log ends. Exits with 7 if ' +
    'lines were changed or are missing, and no operator has acknowledged that gap.',
  examples: [
    'aethel audit',
    'aethel audit copy-of-audit.jsonl',
    'aethel audit --acknowledge GAP --reason "new disk"',
  ],
  run: audit,
};

async function audit(call: Call): Promise<number> {
  const { args, isJson, write, warn } = call;
  const [given] = args;
  const status = given === undefined ? await statusOf(call.node()) : null;
  const file = given ?? fileOf(status?.slot ?? null);
  const text = readFile(file, given === undefined);
  const { problems, acknowledged, last, lines, signers, gapUpTo } = checkAuditLog(file);
  const remembered = status === null ? null : await endOf(call, status.peer_id);
  const found = [...problems];
  if (remembered !== null && remembered !== last && !isBehind(text, remembered))
    found.push({
      text: 'the last lines are missing: the cluster recorded a different last line',
      gap: gapUpTo(remembered),
    });
  // The last line covers all others by their hashes.
  if (remembered !== null && lines > 0 && signers.at(-1) !== status?.peer_id)
    found.push({ text: 'the last line is not signed by this node', gap: null });
  if (call.value('acknowledge') !== undefined) return acknowledge(call, found);
  // Terminal escapes in a changed file could hide lines, or the verdict.
  await write(text.split('\n').map(visible).join('\n'));
  const signed = lines === 0 ? '' : `, signed by ${signers.join(' and ')}`;
  // The exit code does not show acknowledged gaps, so they are printed with `--json` too.
  for (const gap of acknowledged) warn(visible(gap));
  const verdict = acknowledged.length === 0 ? 'all genuine' : 'genuine apart from the acknowledged gaps';
  if (!isJson)
    warn(found.length === 0 ? `${lines} lines, ${verdict}${signed}` : found.map(describeProblem).join('\n'));
  return found.length === 0 ? EXIT.ok : EXIT.no;
}

/** The operator names the gap, so a gap that appeared after they looked is not acknowledged by accident. */
async function acknowledge(
  { args, value, node, say }: Call,
  found: readonly AuditProblem[],
): Promise<number> {
  const [gap, reason] = [value('acknowledge'), value('reason')];
  if (args.length > 0)
    throw new CommandError('--acknowledge works on the log of a running node, not on a file');
  if (reason === undefined) throw new CommandError('--acknowledge needs --reason TEXT');
  const problem = found.find((one) => one.gap === gap);
  if (problem === undefined)
    throw new CommandError(
      'the log has no such gap, or it is acknowledged already; `aethel audit` lists the gaps',
    );
  const body = JSON.stringify({ gap, reason });
  const { text } = await node().ask('/api/lattice/audit/gaps', { method: 'POST', body });
  say(`acknowledged: ${describeProblem(problem)}`, JSON.parse(text));
  return EXIT.ok;
}

/** The last action may not have reached the cluster yet. */
function isBehind(text: string, remembered: string): boolean {
  const previous = text.trimEnd().split('\n').slice(-20);
  return previous.some((line) => line.includes(`"previous":"${remembered}"`));
}

/** @returns the hash of the last line, as the node published it to the cluster; null: none was published */
async function endOf({ node }: Call, peerId: string): Promise<string | null> {
  const prefix = encodeURIComponent(auditEndKey(peerId as NodeId));
  const { text } = await node().ask(`/api/lattice/state?entries=1&reserved=1&prefix=${prefix}`);
  const [entry] = (JSON.parse(text) as EntriesResponse).entries;
  const value = entry?.value as { readonly last?: unknown } | undefined;
  return typeof value?.last === 'string' ? value.last : null;
}

function fileOf(slot: number | null): string {
  const dir =
    slot === null
      ? settingOf('AETHEL_STATE_DIR')
      : join(settingOf('AETHEL_STATE_SLOTS') ?? '', `slot-${slot}`);
  return join(dir ?? '', AUDIT_FILE);
}

/** @param mayBeAbsent a node has no log before the first action */
function readFile(file: string, mayBeAbsent: boolean): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    if (mayBeAbsent && codeOf(error) === 'ENOENT') return '';
    throw new CommandError(`${file} cannot be read (${codeOf(error)})`, EXIT.store);
  }
}
