/** Ends the node's process without delay. The node uses this after a shutdown, on a stop signal and after a crash. */

/** The names under which Node.js lists the DNS lookups and file operations that run in its thread pool. */
const THREAD_POOL_RESOURCES = ['GetAddrInfoReqWrap', 'GetNameInfoReqWrap', 'FSReqCallback', 'FSReqPromise'];

/**
 * Ends the process immediately with the given exit code.
 *
 * `process.exit` waits for every thread in the thread pool of Node.js, and a thread may be stuck in a system call.
 * Examples are a write to a disk that hangs, and a DNS lookup whose server never responds, which takes 10 s.
 *
 * So if the pool has pending work, the process calls `execve` to replace itself with a program that only exits. The
 * kernel then ends the other threads at once, and the exit code is preserved.
 */
export function endProcess(code: number): never {
  const activeResources = process.getActiveResourcesInfo();
  const hasPendingPoolWork = activeResources.some((name) => THREAD_POOL_RESOURCES.includes(name));
  if (hasPendingPoolWork && process.platform === 'linux' && process.execve !== undefined) {
    process.execve('/proc/self/exe', [process.execPath, '--eval', `process.exit(${code})`], {});
  }

  process.exit(code);
}
