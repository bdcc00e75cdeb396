/**
 * A disk that the lab creates for a node's data, so that a fault can fill the disk or simulate a power loss. The disk
 * is an ext4 file system on a loop device. The scripts in this file need root on Linux, so ./docker/disks.ts runs them
 * in a privileged helper container.
 *
 * No clean-up code has to free the loop device: `mount -o loop` sets the device's autoclear flag, so the kernel frees
 * the device when its last mount ends.
 */
import type { NodeDisk } from '../core/cluster.ts';
import { SerialQueue } from '../core/util/serial-queue.ts';

/**
 * Runs a script with `bash -e`, passing `args` as $1, $2 and so on. Returns the output, or throws if the script fails.
 */
export type BashRunner = (script: string, ...args: readonly string[]) => Promise<string>;

/** This size has room for the logs that etcd and PostgreSQL preallocate. The disk image is a sparse file. */
const DEFAULT_DISK_MEGABYTES = 1_024;

/**
 * Defines the shell function `create FILE COMMAND`, which writes the command's output to a new file. The file is opened
 * with O_EXCL, so that a symbolic link that a node has put there is not followed. The function uses Perl, which is part
 * of every Debian system.
 */
const DEFINE_CREATE_FUNCTION = `create() {
  perl -MFcntl -e 'sysopen(F, shift, O_WRONLY | O_CREAT | O_EXCL | O_APPEND) && open(STDOUT, ">&F") or die $!;
    exec @ARGV' "$@"
}`;

/**
 * Creates a file system of $2 megabytes and mounts it at the directory $1. The script removes lost+found, because
 * databases refuse to create their files in a directory that contains it.
 */
const FORMAT_AND_MOUNT_SCRIPT = `truncate -s "$2M" "$1.img"
mkfs.ext4 -q -F -m 0 "$1.img"
mount -t ext4 -o loop "$1.img" "$1"
rmdir "$1/lost+found"
sync --file-system "$1"`;

/**
 * Changes to the directory $1, and fails if no disk is mounted there. Without this check, a script could fill the
 * machine's own disk. While the directory is the working directory, the disk also cannot be unmounted.
 */
const ENTER_DISK_SCRIPT = 'cd "$1"; mountpoint -q . || { echo "no disk is mounted at $1" >&2; exit 1; }';

const PRINT_FREE_BYTES_SCRIPT = 'echo $(($(stat --file-system --format "%a * %S" .)))';

/**
 * Fills the disk with the file lab-filler, and prints the bytes that are still free. fallocate reserves most of the
 * space without writing to it. It receives the number of free bytes as $0. The two dd commands then write until the
 * disk is full.
 */
const FILL_SCRIPT = `${DEFINE_CREATE_FUNCTION}
create lab-filler sh -c 'fallocate --length "$0" /dev/stdout; dd if=/dev/zero bs=4k; dd if=/dev/zero bs=1' \\
  "$(${PRINT_FREE_BYTES_SCRIPT})" 2>/dev/null || true
${PRINT_FREE_BYTES_SCRIPT}`;

/**
 * Simulates a power loss of the disk that is mounted at $1, in these steps:
 *
 * 1. Hold the loop device open as file descriptor 9, so that the kernel does not free it while it is unmounted.
 * 2. Shut the file system down without a flush. The ioctl is EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH (see
 *    linux/fs/ext4/ext4.h).
 * 3. Unmount the disk, and wait until the device can be opened with O_EXCL, which shows that no other mount is left.
 *    Only then does a new mount replay the journal.
 * 4. Mount the disk again, and print whether the content of lab-canary was kept or lost. That is the marker file which
 *    `Disk.writeUnflushed` has written.
 */
const LOSE_POWER_SCRIPT = `device=$(findmnt --noheadings --output SOURCE --mountpoint "$1")
exec 9<"$device"
perl -e 'open(D, "<", shift) or die $!; my $how = pack("L", 2); ioctl(D, 0x8004587D, $how) or die $!' .
cd /
umount "$1"
perl -MFcntl -e 'for (1 .. 600) { exit if sysopen(D, $ARGV[0], O_RDONLY | O_EXCL); select(undef, undef, undef, 0.05) }
  die "the disk is still in use\\n"' "$device"
mount -t ext4 "$device" "$1"
if [ -s "$1/lab-canary" ]; then echo kept; else echo lost; fi
rm -f "$1/lab-canary"`;

export class Disk implements NodeDisk {
  /** Runs a script in the disk's root directory. The scripts of one disk run one after the other. */
  readonly #runScript: (script: string) => Promise<string>;

  private constructor(runBash: BashRunner, directory: string) {
    const scriptQueue = new SerialQueue();
    this.#runScript = (script) =>
      scriptQueue.run(() => runBash(`${ENTER_DISK_SCRIPT}\n${script}`, directory));
  }

  /**
   * Creates an empty disk and mounts it at `directory`. The disk image is a file next to that directory.
   *
   * @throws if mounting is not permitted
   */
  static async mount(
    runBash: BashRunner,
    directory: string,
    megabytes = DEFAULT_DISK_MEGABYTES,
  ): Promise<Disk> {
    await runBash(FORMAT_AND_MOUNT_SCRIPT, directory, String(megabytes));
    return new Disk(runBash, directory);
  }

  /**
   * Fills the disk with one large file, and returns the number of bytes that are free right afterwards. More bytes may
   * become free later, because a system that is out of space may delete files.
   */
  async fill(): Promise<number> {
    return Number(await this.#runScript(FILL_SCRIPT));
  }

  /**
   * Deletes the file that `fill` has created, and returns the number of free bytes. The deletion is flushed, because a
   * power loss in the next seconds would otherwise bring the file back.
   */
  async empty(): Promise<number> {
    return Number(await this.#runScript(`rm -f lab-filler; sync .; ${PRINT_FREE_BYTES_SCRIPT}`));
  }

  /** Flushes all writes to the disk, and returns whether the disk contains any file. */
  async flush(): Promise<boolean> {
    const fileListing = await this.#runScript('sync --file-system .; ls -A');
    return fileListing !== '';
  }

  /**
   * Writes a marker file without flushing it. `losePower` later checks that the marker was lost, which proves that the
   * power loss discarded unflushed data. Call this method before the nodes are killed.
   */
  async writeUnflushed(): Promise<void> {
    await this.#runScript(`${DEFINE_CREATE_FUNCTION}; create lab-canary echo written, not flushed`);
  }

  /**
   * Shuts the file system down without a flush, and mounts it again. No node may be using the disk.
   *
   * @returns whether the content of the marker file from `writeUnflushed` is gone. Only the content counts, because the
   *   journal may have saved the file's name.
   */
  async losePower(): Promise<boolean> {
    const markerStatus = await this.#runScript(LOSE_POWER_SCRIPT);
    return markerStatus === 'lost';
  }
}
