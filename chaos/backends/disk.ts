/**
 * A disk of the lab: ext4 on a loop device, which can be full or lose its power. Its scripts need root on Linux. They
 * run in a helper container (./docker/disks.ts).
 *
 * `mount -o loop` sets the device's autoclear flag, so the kernel frees the device with its last mount. No clean-up has
 * to know about it.
 */
import type { NodeDisk } from '../core/cluster.ts';
import { Serial } from '../core/util/serial.ts';

/** Runs a script with `bash -e`, and `args` as $1 and so on. @returns its output. Throws if it fails. */
export type Bash = (script: string, ...args: readonly string[]) => Promise<string>;

/** Room for the logs that etcd and PostgreSQL preallocate. The image is a sparse file. */
const DISK_MEGABYTES = 1_024;

/**
 * `create FILE COMMAND` writes the command's output to a new file. O_EXCL follows no link that a node has put there.
 * Perl is part of every Debian.
 */
const CREATE = `create() {
  perl -MFcntl -e 'sysopen(F, shift, O_WRONLY | O_CREAT | O_EXCL | O_APPEND) && open(STDOUT, ">&F") or die $!;
    exec @ARGV' "$@"
}`;

/** Databases refuse to create their files in a directory that has a lost+found. */
const FORMAT = `truncate -s "$2M" "$1.img"
mkfs.ext4 -q -F -m 0 "$1.img"
mount -t ext4 -o loop "$1.img" "$1"
rmdir "$1/lost+found"
sync --file-system "$1"`;

/** Without its mount, the directory is on the machine's own disk. The working directory also keeps the mount. */
const ENTER = 'cd "$1"; mountpoint -q . || { echo "no disk is mounted at $1" >&2; exit 1; }';

const FREE_BYTES = 'echo $(($(stat --file-system --format "%a * %S" .)))';

/** fallocate takes most of the space without writing it. Each dd ends when the disk is full. */
const FILL = `${CREATE}
create lab-filler sh -c 'fallocate --length "$0" /dev/stdout; dd if=/dev/zero bs=4k; dd if=/dev/zero bs=1' \\
  "$(${FREE_BYTES})" 2>/dev/null || true
${FREE_BYTES}`;

/**
 * The ioctl is EXT4_IOC_SHUTDOWN (linux/fs/ext4/ext4.h) with EXT4_GOING_FLAGS_NOLOGFLUSH. Descriptor 9 keeps the loop
 * device between the mounts. O_EXCL succeeds once nobody has it mounted; only then does a mount replay the journal.
 */
const LOSE_POWER = `device=$(findmnt --noheadings --output SOURCE --mountpoint "$1")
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
  readonly #run: (script: string) => Promise<string>;

  private constructor(bash: Bash, directory: string) {
    const serial = new Serial();
    this.#run = (script) => serial.run(() => bash(`${ENTER}\n${script}`, directory));
  }

  /** Mounts an empty disk at `directory`. Its image is a file beside the directory. Throws if that is not permitted. */
  static async mount(bash: Bash, directory: string, megabytes = DISK_MEGABYTES): Promise<Disk> {
    await bash(FORMAT, directory, String(megabytes));
    return new Disk(bash, directory);
  }

  /** @returns the bytes that are free right afterwards; later, a system that is out of space may delete files */
  async fill(): Promise<number> {
    return Number(await this.#run(FILL));
  }

  /** Undoes `fill`. @returns the free bytes */
  async empty(): Promise<number> {
    return Number(await this.#run(`rm -f lab-filler; ${FREE_BYTES}`));
  }

  /** @returns whether the disk has any file */
  async flush(): Promise<boolean> {
    return (await this.#run('sync --file-system .; ls -A')) !== '';
  }

  /** Writes a file without a flush. Call it before the nodes are killed, so that any later flush shows. */
  async writeUnflushed(): Promise<void> {
    await this.#run(`${CREATE}; create lab-canary echo written, not flushed`);
  }

  /**
   * Shuts the file system down without a flush, and mounts it again. No node may use it.
   * @returns whether the content of `writeUnflushed` is gone. The journal may have saved the file's name.
   */
  async losePower(): Promise<boolean> {
    return (await this.#run(LOSE_POWER)) === 'lost';
  }
}
