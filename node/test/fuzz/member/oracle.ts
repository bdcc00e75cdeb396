/** What must be true of an honest node, whatever a member sends to it. Each check throws if it is not. */
import assert from 'node:assert/strict';
import type { z } from 'zod';
import { EntriesResponse, NodesResponse, ReadyResponse, StatusResponse } from '../../../http/schemas.ts';
import { talk } from '../../../../test/support/talk.ts';

/** A busy machine is no finding. */
export const REQUEST_TIMEOUT_MS = 30_000;

/** The errors by which a node reports the misconduct of a member. Any other error is the node's own. */
const REPORTS_OF_MISCONDUCT = 'RECONCILIATION';
/** What V8, Node and the node's assertions say when code meets a value that it was not written for. */
const INTERNAL_ERROR_NAME = /(Type|Range|Reference|Invariant)Error|ERR_OUT_OF_RANGE|ERR_INVALID_ARG|Warning"/;
const INTERNAL_ERROR_TEXT = /Cannot read prop|is not a function|is not iterable/;

/** Returns the lines of a node's output, in JSON format, that show an internal error, even one that was caught. */
export function findInternalErrors(output: string): readonly string[] {
  // The last line may be incomplete.
  const lines = output.split('\n').slice(0, -1);
  return lines.filter((line) => {
    if (!line.startsWith('{') || INTERNAL_ERROR_NAME.test(line) || INTERNAL_ERROR_TEXT.test(line))
      return true;
    return line.includes('"level":"error"') && !line.includes(`"tag":"${REPORTS_OF_MISCONDUCT}"`);
  });
}

/** Returns the samples in Prometheus's text format whose value is impossible. */
export function findImpossibleSamples(metrics: string): readonly string[] {
  const samples = metrics.split('\n').filter((line) => line.startsWith('aethel_'));
  assert(samples.length > 0, 'the metrics have no samples');

  return samples.filter((sample) => {
    const value = Number(sample.slice(sample.lastIndexOf(' ')));
    return !Number.isFinite(value) || value < 0;
  });
}

/** Checks that everything which an operator looks at is served, and keeps to its schema. */
export async function checkMonitoring(url: string): Promise<void> {
  const response = await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
  assert.equal(response.status, 200, `${url}/metrics responds with ${response.status}`);
  assert.deepEqual(findImpossibleSamples(await response.text()), []);

  await readStatus(url);
  await read(`${url}/api/lattice/nodes`, NodesResponse);
  await read(`${url}/ready`, ReadyResponse);
}

export function readStatus(url: string): Promise<StatusResponse> {
  return read(`${url}/api/lattice/p2p/status`, StatusResponse);
}

/** Lists all entries, those of the liar included. Returns the values by key. */
export async function readAllValues(url: string): Promise<ReadonlyMap<string, unknown>> {
  const values = new Map<string, unknown>();
  let query = '';
  do {
    const page = await read(`${url}/api/lattice/state?entries=1&limit=1000${query}`, EntriesResponse);
    for (const { key, value } of page.entries) values.set(key, value);
    query = page.next_cursor === null ? '' : `&cursor=${page.next_cursor}`;
  } while (query !== '');
  return values;
}

async function read<T>(url: string, schema: z.ZodType<T>): Promise<T> {
  const { status, body } = await talk(url, 'GET', undefined, {}, REQUEST_TIMEOUT_MS);
  // A listing may contain a value of the liar that is nested too deeply for JSON.stringify.
  if (status !== 200) assert.fail(`${url} responds with ${status}: ${JSON.stringify(body)}`);

  const parsed = schema.safeParse(body);
  assert(parsed.success, `the response of ${url} breaks its schema: ${parsed.error?.message}`);
  return parsed.data;
}
