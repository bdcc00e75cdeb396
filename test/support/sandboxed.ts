/** The inner half of sandbox.ts: plays the steps that jest asks for, and answers with the claims that failed. */
import assert from 'node:assert';
import { on } from 'node:events';
import { inspect, isDeepStrictEqual } from 'node:util';

const failures: string[] = [];

/** A step that throws leaves the cluster in an unknown state, so the program then ends. */
export async function serveSteps(
  steps: Readonly<Record<string, () => Promise<void>>>,
  diagnose: () => Promise<string>,
): Promise<void> {
  const requests = on(process, 'message') as AsyncIterable<[string]>;
  process.send?.(failures.splice(0));
  for await (const [name] of requests) {
    const step = steps[name];
    assert(step !== undefined, `${name} is a step`);
    console.log(`playing ${name}`);
    try {
      await step();
    } catch (error) {
      console.error(error, failures, await diagnose());
      process.exit(1);
    }
    if (failures.length > 0) console.error(failures, await diagnose());
    process.send?.(failures.splice(0));
  }
}

/**
 * Fails the test unless the two are equal. The step goes on, so that it heals its fault and audits the writes.
 *
 * @param expected default: null, which helpers return when nothing is wrong
 */
export function claim(what: string, seen: unknown, expected: unknown = null): void {
  if (isDeepStrictEqual(seen, expected)) return;
  failures.push(`${what}: ${inspect(seen)}${expected === null ? '' : ` instead of ${inspect(expected)}`}`);
}
