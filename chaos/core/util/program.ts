/** Defines the command with which users start the lab, and checks that their version of Node.js can run it. */

const MIN_NODE_MAJOR_VERSION = 26;

/**
 * The command that the lab's messages suggest to users. A project that wraps the lab in its own script sets the
 * environment variable to the command for that script.
 */
export const LAB_COMMAND = process.env['AETHEL_CHAOS_PROGRAM'] ?? 'npx aethel-chaos';

/** Returns an error message if this version of Node.js is too old for the lab, and null otherwise. */
export function findNodeVersionProblem(): string | null {
  const version = process.versions.node;
  const majorVersion = Number.parseInt(version, 10);
  if (majorVersion >= MIN_NODE_MAJOR_VERSION) return null;
  return `aethel-chaos needs Node ${MIN_NODE_MAJOR_VERSION} or newer, but this is Node ${version}. Upgrade Node.js`;
}

/** Formats a command of the lab for the user to copy. The double quotes work in POSIX shells and on Windows. */
export function formatLabCommand(args: readonly string[]): string {
  const quotedArgs = args.map((arg) =>
    /^[\w./:=@\\-]+$/.test(arg) ? arg : `"${arg.replaceAll(/["$`]/g, '\\$&')}"`,
  );
  return [LAB_COMMAND, ...quotedArgs].join(' ');
}
