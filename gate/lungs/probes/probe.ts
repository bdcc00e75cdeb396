/** A probe asks a real node one question, and records the answer beside the right ones (../checkers/probed.ts). */
import { parseJsonOrText } from '../../util/json.ts';
import { fetchFromNode } from '../../cluster/probe-fetch.ts';
import type { Probe } from '../../observations.ts';
import type { Member } from '../../member.ts';
import { LATTICE_EVENTS } from '../../observations.ts';
import type { GateContext } from '../../context.ts';

/** What goes on around a fault, on one node. The function itself runs before the injection. */
export type FaultProbe = (context: GateContext, member: Member) => Promise<ProbeSteps>;

export interface ProbeSteps {
  inForce?(): Promise<void>;
  healed?(): Promise<void>;
  /** runs beside the recovery that follows the fault */
  recovering?(): Promise<void>;
  recovered?(): Promise<void>;
}

export interface Answer {
  /** null: there was none */
  readonly status: string | null;
  readonly body: unknown;
}

const ANSWER_LIMIT_MS = 10_000;

/** @returns a function that records the probes of one checker on this node */
export function recorder({ history }: GateContext, { node }: Pick<Member, 'node'>, check: Probe['check']) {
  return (probe: Pick<Probe, 'what' | 'wanted' | 'found' | 'isControl'>): void =>
    void history.add(LATTICE_EVENTS.probe.createOp({ check, ...probe }, node.name));
}

/** Sends one request, with the API token unless `init` has headers of its own. */
export async function ask(
  { cluster }: GateContext,
  { node }: Pick<Member, 'node'>,
  path: string,
  init: RequestInit = {},
): Promise<Answer> {
  const token = cluster.apiToken === null ? {} : { authorization: `Bearer ${cluster.apiToken}` };
  const headers = { 'content-type': 'application/json', ...token };
  try {
    const response = await fetchFromNode(node.url + path, {
      headers,
      signal: AbortSignal.timeout(ANSWER_LIMIT_MS),
      ...init,
    });
    return { status: String(response.status), body: parseJsonOrText(await response.text()) };
  } catch {
    return { status: null, body: null };
  }
}

export function keyPath(key: string): string {
  return `/api/lattice/state/${encodeURIComponent(key)}`;
}

export function putOf(value: unknown): RequestInit {
  return { method: 'PUT', body: JSON.stringify({ value }) };
}
