/**
 * Ends the process now. `process.exit` waits for every thread of Node's pool, and a thread may be stuck in a system
 * call: `getaddrinfo` with a resolver that never answers (10 s by glibc's defaults, and again for each queued call), or
 * a write to a disk that hangs. In that case the process replaces itself, by `execve`, with a program that only exits.
 * The kernel then ends the other threads at once, and the exit code is kept.
 */
export function endProcess(code: number): never {
  const waits = process.getActiveResourcesInfo().some((name) => POOLED.includes(name));
  if (waits && process.platform === 'linux' && process.execve !== undefined) {
    process.execve('/proc/self/exe', [process.execPath, '--eval', `process.exit(${code})`], {});
  }
  process.exit(code);
}

/** Node's names for the work that this program gives to the pool. */
const POOLED = ['GetAddrInfoReqWrap', 'GetNameInfoReqWrap', 'FSReqCallback', 'FSReqPromise'];
