/** Checks that a condition of a node shows everywhere an operator looks. */
import { NodeProcess, until, type StartedNode } from '../../../test/support/node-process.ts';
import { metricOf, talk } from '../../../test/support/talk.ts';

const BUDGET_MS = 40_000;

/**
 * @param words what `/ready` and `aethel doctor` say about it
 * @param status of `/ready`
 */
export async function expectDegraded(
  { node, url, env }: StartedNode,
  condition: string,
  words: RegExp,
  status = 200,
): Promise<void> {
  await node.says(`[HEALTH] Degraded  condition=${condition} `, BUDGET_MS);
  const ready = await talk(`${url}/ready`);
  expect([ready.status, String(ready.body['warnings'])]).toEqual([status, expect.stringMatching(words)]);
  expect(await metricOf(url, `aethel_degraded{condition="${condition}"}`)).toBe(1);
  const doctor = new NodeProcess();
  try {
    doctor.start(env, ['doctor', '--at', url]);
    expect(await doctor.ended(BUDGET_MS)).toBe(7);
    await doctor.says(new RegExp(`PROBLEM  node: .*(\n +-> .*)?${words.source}`), BUDGET_MS);
  } finally {
    await doctor.close();
  }
}

export async function untilMended({ node, url }: StartedNode, condition: string): Promise<void> {
  const series = `aethel_degraded{condition="${condition}"}`;
  await until(async () => (await metricOf(url, series)) === 0 || null, [node], BUDGET_MS);
}
