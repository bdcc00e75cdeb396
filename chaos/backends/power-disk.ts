/**
 * File systems that can lose their power: ext4 on a file, each for the state of one node. A power cut shuts
 * the file system down without flushing anything (ext4's own ioctl for it), so that what was written and not flushed is
 * gone for good, and what was flushed is there after the journal is replayed. Needs root, loop devices, and ext4.
 */
import assert from 'node:assert';
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, existsSync, lstatSync, rmdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';

const IMAGE = 'disk.img';
const CANARY = 'lab-canary';
/** EXT4_IOC_SHUTDOWN (linux/fs/ext4/ext4.h) with EXT4_GOING_FLAGS_NOLOGFLUSH. Perl is part of every Debian. */
const SHUT_DOWN =
  'open(my $d, "<", $ARGV[0]) or die $!; my $how = pack("L", 2); ioctl($d, 0x8004587D, $how) or die $!';

/**
 * Mounts a disk at `directory`, with the same files, owner and mode. Its image is a file beside the directory.
 * @returns whether the mount succeeded
 */
export function mountPowerDisk(directory: string, megabytes: number): boolean {
  try {
    const image = imageOf(directory);
    const { uid, gid, mode } = statSync(directory);
    run('truncate', ['-s', `${megabytes}M`, image]);
    run('mkfs.ext4', ['-q', '-F', '-m', '0', '-d', directory, '-E', `root_owner=${uid}:${gid}`, image]);
    mount(directory);
    chmodSync(directory, mode);
    // Databases refuse to create their files in a directory that is not empty.
    rmdirSync(path.join(directory, 'lost+found'));
    run('sync', ['--file-system', directory]);
    return true;
  } catch {
    releasePowerDisk(directory);
    return false;
  }
}

/** Does nothing if there is no such disk. The unmount is lazy: processes that use the disk keep it until they exit. */
export function releasePowerDisk(directory: string): void {
  if (!path.isAbsolute(directory) || !existsSync(imageOf(directory))) return;
  spawnSync('umount', ['--lazy', directory], { stdio: 'ignore' });
  rmSync(imageOf(directory), { force: true });
}

/** Writes a file and does not flush it. Its loss shows that a power cut discards unflushed data. */
export function writeUnflushed(directory: string): void {
  // `wx` follows no link that a container may have put there.
  writeFileSync(path.join(directory, CANARY), 'written, not flushed', { flag: 'wx' });
}

/**
 * Shuts the file system down without a flush, and mounts it again. No file on it may be open.
 * @returns whether the file of `writeUnflushed` is gone. Throws if the mount fails.
 */
export function cutPower(directory: string): boolean {
  const canary = path.join(directory, CANARY);
  // Shutting down the machine's own file system would be a disaster.
  assert(
    statSync(directory).dev !== statSync(imageOf(directory)).dev,
    `${directory} is not on a disk of the lab`,
  );
  run('perl', ['-e', SHUT_DOWN, directory]);
  run('umount', [directory]);
  mount(directory);
  // The journal may have saved the file's name meanwhile, but not its content.
  const isGone = (lstatSync(canary, { throwIfNoEntry: false })?.size ?? 0) === 0;
  rmSync(canary, { force: true });
  return isGone;
}

function mount(directory: string): void {
  run('mount', ['-t', 'ext4', '-o', 'loop', imageOf(directory), directory]);
}

function imageOf(directory: string): string {
  return path.join(path.dirname(directory), IMAGE);
}

function run(command: string, args: readonly string[]): void {
  execFileSync(command, [...args], { stdio: 'ignore' });
}
