/**
 * Skips the tests that this machine cannot run, and says why.
 */

export interface Requirement {
  /** Completes the sentence "The test needs …". */
  readonly description: string;
  readonly isMet: boolean;
}

const IS_POSIX = process.platform !== 'win32';

export const SIGNALS: Requirement = { description: 'POSIX signals', isMet: IS_POSIX };
/** The shell's usual tools, such as `mkfifo` and `ulimit`, are included. GNU's additions are not. */
export const POSIX_SHELL: Requirement = { description: 'a POSIX shell', isMet: IS_POSIX };
export const LINUX: Requirement = { description: 'Linux', isMet: process.platform === 'linux' };

/**
 * Returns jest's `it` and `describe`, or versions that skip and add the reason to the title.
 *
 * @example needs(SIGNALS).it('reloads on SIGHUP', async () => {});
 */
export function needs(...requirements: readonly Requirement[]): { it: jest.It; describe: jest.Describe } {
  const missing = requirements.filter(({ isMet }) => !isMet).map(({ description }) => description);
  if (missing.length === 0) return { it, describe };

  const reason = ` [needs ${missing.join(' and ')}]`;
  return { it: appendToTitles(it.skip, reason), describe: appendToTitles(describe.skip, reason) };
}

type Declaration = (title: string, ...rest: unknown[]) => void;

/** Wraps `it.skip` or `describe.skip`, including their `each`. */
function appendToTitles<Skip extends jest.It | jest.Describe>(skip: Skip, suffix: string): Skip {
  const wrap = (declare: Declaration): Declaration => {
    return (title, ...rest) => declare(title + suffix, ...rest);
  };
  const each = (table: readonly unknown[]): Declaration => wrap(skip.each(table) as Declaration);
  return Object.assign(wrap(skip as Declaration), { each }) as unknown as Skip;
}
