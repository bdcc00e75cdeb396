/**
 * Detects that the wall clock has jumped ahead between two starts of a node, so that values do not expire early
 * (ADR 59). The file `clock.json` in the state directory holds the time of the machine's boot: the wall clock minus the
 * uptime. That time changes only if the wall clock is set.
 *
 * After a reboot, nothing distinguishes a jump from the time in which the machine was off.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import * as z from 'zod';

const CLOCK_FILE = 'clock.json';
/** Linux generates this id at each boot, and containers share it with their host. */
const BOOT_ID_FILE = '/proc/sys/kernel/random/boot_id';

const BootSchema = z.object({ id: z.string(), atMs: z.number() });
/** Identifies one boot of a machine. `atMs` is the time of the boot according to the current wall clock. */
export type Boot = z.infer<typeof BootSchema>;

/** Returns the current boot of this machine, or null on a system other than Linux. */
export function readCurrentBoot(): Boot | null {
  const id = readTextIfPossible(BOOT_ID_FILE)?.trim();
  return id === undefined ? null : { id, atMs: Math.round(Date.now() - uptime() * 1_000) };
}

/**
 * Returns by how many ms the wall clock has jumped ahead since the node first started during this boot, and saves the
 * boot for later starts.
 */
export function measureClockJump(stateDir: string, currentBoot: Boot | null): number {
  if (currentBoot === null) return 0;

  const file = join(stateDir, CLOCK_FILE);
  const savedBoot = parseBoot(readTextIfPossible(file));
  if (savedBoot?.id === currentBoot.id) return Math.max(0, currentBoot.atMs - savedBoot.atMs);

  try {
    // The file need not be flushed, because it means nothing after a power failure.
    writeFileSync(file, JSON.stringify(currentBoot), { mode: 0o600 });
  } catch {
    // A node must be able to start on a full disk.
  }
  return 0;
}

function parseBoot(text: string | null): Boot | null {
  try {
    return BootSchema.parse(JSON.parse(text ?? ''));
  } catch {
    return null;
  }
}

function readTextIfPossible(file: string): string | null {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return null;
  }
}
