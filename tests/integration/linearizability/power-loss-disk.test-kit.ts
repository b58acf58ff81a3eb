/**
 * A disk whose power can be cut: an ext4 file system of its own on a loop device. The ioctl
 * EXT4_IOC_SHUTDOWN drops everything that the kernel hasn't written yet, and nothing more reaches
 * the disk. Mounting it again replays the journal, as a machine does when it comes back. The disk
 * can also be frozen, like one that stalls.
 */
import { execFile, execFileSync } from "node:child_process";
import { mkdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { eventually } from "../harness/polling.test-kit.ts";

const MIB = 1_048_576;
/** The size of the disk image. It's a sparse file, so only written data takes space. */
const DISK_BYTES = 2_048 * MIB;
/** Perl that shuts down an ext4 file system without flushing its journal. Node has no ioctl. */
const SHUTDOWN = `
  open(my $disk, "<", $ARGV[0]) or die "open: $!";
  my $flags = pack("L", 2);
  ioctl($disk, 0x8004587d, $flags) // die "ioctl: $!";`;

const run = promisify(execFile);

export class PowerLossDisk {
  readonly #image: string;
  readonly #mount: string;
  #isMounted = false;
  #isFrozen = false;
  readonly #removeAtExit = (): void => this.remove();

  /** @param directory where the disk image and the mount point are created */
  constructor(directory: string, bytes: number = DISK_BYTES) {
    this.#image = join(directory, "disk.ext4");
    this.#mount = join(directory, "disk");
    mkdirSync(this.#mount, { recursive: true });
    writeFileSync(this.#image, "");
    truncateSync(this.#image, bytes);
    execFileSync("mkfs.ext4", ["-q", "-F", this.#image]);
    execFileSync("mount", ["-o", "loop", this.#image, this.#mount]);
    this.#isMounted = true;
    process.once("exit", this.#removeAtExit);
  }

  /** A directory on the disk for a node's data. */
  get data(): string {
    return join(this.#mount, "data");
  }

  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  /** Makes all further I/O on the disk fail. The caller must then kill the processes using it. */
  async cutPower(): Promise<void> {
    await run("perl", ["-e", SHUTDOWN, this.#mount]);
  }

  /** Remounts the disk after `cutPower`, with the synced data. No file on it may be open. */
  async comeBack(): Promise<void> {
    if (this.#isMounted) await run("umount", [this.#mount]);
    this.#isMounted = false;
    await eventually("the file system is gone", () => this.#isDetached());
    await run("mount", ["-o", "loop", this.#image, this.#mount]);
    this.#isMounted = true;
  }

  /**
   * Reports whether the image is detached. A starting container briefly holds a copy of all mounts,
   * and mounting the image during that time would return the failed file system.
   */
  async #isDetached(): Promise<boolean> {
    const { stdout } = await run("losetup", ["--associated", this.#image]);
    return stdout === "";
  }

  /** Blocks every write and sync until `thaw`. A blocked process can't be killed. */
  async freeze(): Promise<void> {
    await run("fsfreeze", ["--freeze", this.#mount]);
    this.#isFrozen = true;
  }

  async thaw(): Promise<void> {
    if (!this.#isFrozen) return;
    await run("fsfreeze", ["--unfreeze", this.#mount]);
    this.#isFrozen = false;
  }

  remove(): void {
    process.off("exit", this.#removeAtExit);
    if (this.#isFrozen) execFileSync("fsfreeze", ["--unfreeze", this.#mount]);
    if (this.#isMounted) execFileSync("umount", ["--lazy", this.#mount]);
    this.#isFrozen = false;
    this.#isMounted = false;
    rmSync(this.#image, { force: true });
  }
}
