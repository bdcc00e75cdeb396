/**
 * Ends the process once everything is reported and cleaned up. Without this, the lab hung if it had connected to
 * containers that were since removed: Node 24.21 waited in its own clean-up (`Environment::CleanupHandles`) for a
 * socket that the kernel no longer had, and kept a whole processor busy.
 */
export function endProcess(exitCode: number): never {
  process.exit(exitCode);
}
