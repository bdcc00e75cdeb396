/** What the liveness parts of the audit have in common. */
import { getErrorMessage } from '../util/errors.ts';
import type { Context } from '../context.ts';
import { eventually } from '../eventually.ts';
import type { Member } from '../member.ts';

/**
 * How long a part of the audit may take, on the unstarved clock. The slowest sound case is local health after a long
 * freeze, which needs 6 s, or a node of version 2.0, which polls a member over HTTP within 14 s.
 */
export const AUDIT_LIMIT_MS = 30_000;

export interface AuditProblem {
  readonly node: string;
  readonly what: string;
}

/** Checks one property of a recovered cluster. @returns what was still wrong at the time limit */
export type AuditPart = (context: Context, healedAt: number) => Promise<readonly AuditProblem[]>;

/** Repeats `findProblem` for each node, until it returns null or the time is over. An error counts as a problem. */
export async function pollEachMember(
  context: Context,
  findProblem: (member: Member) => Promise<string | null>,
): Promise<readonly AuditProblem[]> {
  const problems = await Promise.all(
    context.members.map((member) => pollMember(context, member, findProblem)),
  );
  return problems.flat();
}

export async function pollMember(
  context: Context,
  member: Member,
  findProblem: (member: Member) => Promise<string | null>,
): Promise<readonly AuditProblem[]> {
  let what: string | null = null;
  const isFine = async (): Promise<boolean> => {
    what = await findProblem(member).catch(getErrorMessage);
    return what === null;
  };
  await eventually(context, isFine, AUDIT_LIMIT_MS);
  return what === null ? [] : [{ node: member.node.name, what }];
}
