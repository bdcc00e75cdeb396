/**
 * Skips the tests that this machine cannot run, and says why. No test calls `it.skip` or `describe.skip` itself.
 * ./skip-reporter.ts prints the reasons at the end of a run.
 */
import { spawnSync } from 'node:child_process';
import { readlinkSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from './directory.ts';

export interface Requirement {
  /** Completes the sentence "The test needs …". */
  readonly description: string;
  readonly isMet: boolean;
}

const IS_POSIX = process.platform !== 'win32';

export const SIGNALS: Requirement = { description: 'POSIX signals', isMet: IS_POSIX };
/** The shell's usual tools, such as `mkfifo` and `ulimit`, are included. GNU's additions are not. */
export const POSIX_SHELL: Requirement = { description: 'a POSIX shell', isMet: IS_POSIX };
export const POSIX_PATHS: Requirement = { description: 'POSIX paths', isMet: IS_POSIX };
export const FILE_MODES: Requirement = { description: 'POSIX file modes', isMet: IS_POSIX };
export const UNIX_SOCKETS: Requirement = { description: 'Unix sockets', isMet: IS_POSIX };
export const LINUX: Requirement = { description: 'Linux', isMet: process.platform === 'linux' };
export const OPEN_FILE_REMOVAL: Requirement = {
  description: 'a system that can remove open files',
  isMet: IS_POSIX,
};
export const ROOT_USER: Requirement = { description: 'root', isMet: process.getuid?.() === 0 };

/** Windows discards unread data when a connection is reset, and its send buffer takes a write of any size. */
export const POSIX_TCP: Requirement = {
  description: 'TCP buffers as on POSIX systems',
  isMet: IS_POSIX,
};

/** macOS has only 127.0.0.1. */
export const LOOPBACK_RANGE: Requirement = {
  description: 'loopback addresses such as 127.0.0.2',
  isMet: process.platform !== 'darwin',
};

/** Windows allows them only to administrators, and in its developer mode. */
export const SYMBOLIC_LINKS = probeFileSystem('symbolic links', (file) => {
  symlinkSync('target', file);
  readlinkSync(file);
});

/** The `openssl` of macOS is LibreSSL, which lacks Ed25519 and some options. */
export const OPENSSL = createLazyRequirement('OpenSSL', () => {
  const { stdout } = spawnSync('openssl', ['version']);
  return String(stdout).startsWith('OpenSSL');
});

export const STRACE = checkProgram('strace', ['true']);
export const MOUNTS = checkCommand(
  'the right to mount file systems',
  'unshare --mount mount -t tmpfs probe /tmp',
);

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

/** A program on the PATH. It counts as installed if it exits with 0 when it is called with these arguments. */
export function checkProgram(name: string, args: readonly string[] = ['--version']): Requirement {
  return createLazyRequirement(name, () => spawnSync(name, args, { stdio: 'ignore' }).status === 0);
}

/** The requirement is met if the system's shell runs this command successfully. */
export function checkCommand(description: string, command: string): Requirement {
  return createLazyRequirement(
    description,
    () => spawnSync(command, { shell: true, stdio: 'ignore' }).status === 0,
  );
}

/** The requirement is met if `attempt` does not throw. */
export function probeFileSystem(description: string, attempt: (newFile: string) => void): Requirement {
  return createLazyRequirement(description, () => {
    try {
      attempt(path.join(newDirectory(), 'probe'));
      return true;
    } catch {
      return false;
    }
  });
}

/** Runs `check` at most once, and only in test files that use the requirement. */
function createLazyRequirement(description: string, check: () => boolean): Requirement {
  let isMet: boolean | undefined;
  return {
    description,
    get isMet() {
      isMet ??= check();
      return isMet;
    },
  };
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
