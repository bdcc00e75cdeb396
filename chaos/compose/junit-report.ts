/** Reads the failed tests from the JUnit XML files that the `command` of a target file writes. */
import { glob, readFile, stat } from 'node:fs/promises';
import path from 'node:path';
import { parseXml, XmlElement } from '@rgrove/parse-xml';
import { hasOwnError, parseFailedTest } from './failed-tests.ts';
import type { FailedTest } from './failed-tests.ts';

/** Matches the control characters that XML forbids. Some reporters copy them from coloured messages. */
// oxlint-disable-next-line no-control-regex
const FORBIDDEN_CHARACTERS = /\u001B\[[\d;]*m|[\u0000-\u0008\u000B\u000C\u000E-\u001F]/g;

/**
 * Call this function before the command starts.
 *
 * @param location A file, or a directory with such files at any depth. It need not exist yet.
 * @returns A function that reads the failed tests after the command has ended. It skips the files that the command has
 *   not written. Its result is empty if one of the others is not well-formed.
 */
export async function watchJunitReport(location: string): Promise<() => Promise<readonly FailedTest[]>> {
  const earlierChangeTimes = await readChangeTimes(location);

  return async () => {
    const tests: FailedTest[] = [];
    try {
      for (const [file, changeTime] of await readChangeTimes(location)) {
        if (changeTime !== earlierChangeTimes.get(file))
          tests.push(...parseJunitReport(await readFile(file, 'utf8')));
      }
    } catch {
      // The unreadable file may have had the only wrong value, so the caller examines the command's output instead.
      return [];
    }
    return tests;
  };
}

/** @throws if the text is not well-formed */
export function parseJunitReport(xml: string): readonly FailedTest[] {
  const { root } = parseXml(xml.replaceAll(FORBIDDEN_CHARACTERS, ''), { ignoreUndefinedEntities: true });
  const tests = root === null ? [] : listFailedTests(root);

  // Go reports a test as failed if one of its subtests has failed.
  const isParent = ({ name }: FailedTest): boolean =>
    tests.some((other) => other.name.startsWith(`${name}/`));
  return tests.filter((test) => hasOwnError(test) || (test.lines.length === 0 && !isParent(test)));
}

/** Returns the change time of each report, by its path. */
async function readChangeTimes(location: string): Promise<ReadonlyMap<string, bigint>> {
  const files = [location];
  for await (const name of glob('**/*.xml', { cwd: location, exclude: ['**/node_modules'] }))
    files.push(path.join(location, name));

  const changeTimes = new Map<string, bigint>();
  for (const file of files.toSorted()) {
    const status = await stat(file, { bigint: true }).catch(() => null);
    if (status?.isFile() === true) changeTimes.set(file, status.ctimeNs);
  }
  return changeTimes;
}

/**
 * Searches the element recursively, because test suites may be nested. Runners disagree about what is a `failure` and
 * what is an `error`, so both count alike.
 */
function listFailedTests(parent: XmlElement): readonly FailedTest[] {
  const children = parent.children.filter((child) => child instanceof XmlElement);
  if (parent.name !== 'testcase') return children.flatMap(listFailedTests);

  return children.flatMap(({ name: element, attributes, text: details }) => {
    if (element !== 'failure' && element !== 'error') return [];

    // The tools for Go give every failure the message `Failed`.
    const { message = '' } = attributes;
    const text = details.includes(message) || message === 'Failed' ? details : `${message}\n${details}`;
    return parseFailedTest(parent.attributes['name'] ?? 'a test', text);
  });
}
