/**
 * Ends the process explicitly. The lab's programs call this function once they have reported their results and cleaned
 * up, instead of waiting for Node.js to exit by itself.
 *
 * A normal exit can hang if the program has connected to containers that were removed afterwards. Node.js 24.21 then
 * waits in its own clean-up (`Environment::CleanupHandles`) for a socket that the kernel no longer has, and keeps a
 * whole processor core busy.
 */
export function endProcess(exitCode: number): never {
  process.exit(exitCode);
}
