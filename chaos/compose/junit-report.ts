/** Reads the failed test cases from the JUnit XML file that the `command` of a target file writes. */
import { readFile, stat } from 'node:fs/promises';
import { parseXml, XmlElement } from '@rgrove/parse-xml';

export interface FailedTestCase {
  readonly name: string;
  /** The name of the XML element. By convention, `failure` is a failed assertion, and `error` is any other problem. */
  readonly element: 'failure' | 'error';
  /** The message and the details of the failure. */
  readonly text: string;
}

/** Matches the control characters that XML forbids. Some reporters copy them from coloured messages. */
// oxlint-disable-next-line no-control-regex
const FORBIDDEN_CHARACTERS = /\u001B\[[\d;]*m|[\u0000-\u0008\u000B\u000C\u000E-\u001F]/g;

/**
 * Call this function before the command starts.
 *
 * @returns A function that reads the failed test cases after the command has ended. Its result is empty if the command
 *   has not written the file, or if the file is not well-formed.
 */
export async function watchJunitReport(file: string): Promise<() => Promise<readonly FailedTestCase[]>> {
  const earlierChangeTime = await readChangeTime(file);

  return async () => {
    const isStale = (await readChangeTime(file)) === earlierChangeTime;
    if (isStale) return [];

    try {
      const xml = await readFile(file, 'utf8');
      const { root } = parseXml(xml.replaceAll(FORBIDDEN_CHARACTERS, ''), { ignoreUndefinedEntities: true });
      return root === null ? [] : listFailedTestCases(root);
    } catch {
      // The caller then examines the command's output instead.
      return [];
    }
  };
}

/** Returns null if the file does not exist. */
async function readChangeTime(file: string): Promise<bigint | null> {
  const status = await stat(file, { bigint: true }).catch(() => null);
  return status?.ctimeNs ?? null;
}

/** Searches the element recursively, because test suites may be nested. */
function listFailedTestCases(parent: XmlElement): readonly FailedTestCase[] {
  const children = parent.children.filter((child) => child instanceof XmlElement);
  if (parent.name !== 'testcase') return children.flatMap(listFailedTestCases);

  return children.flatMap(({ name: element, attributes, text: details }) => {
    if (element !== 'failure' && element !== 'error') return [];

    const message = attributes['message'] ?? '';
    const text = details.includes(message) ? details : `${message}\n${details}`;
    return { name: parent.attributes['name'] ?? '', element, text };
  });
}
