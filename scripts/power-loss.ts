/**
 * Whether this machine can run the tests that cut the power of a disk: they mount file systems of
 * their own on loop devices.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** The tools that the power loss tests need. Every Debian system has them. */
const TOOLS: readonly string[] = ["mkfs.ext4", "perl", "fsfreeze", "losetup", "mount", "umount"];
const IMAGE_BYTES = 16 * 1_048_576;

/** Explains why this machine can't simulate a disk's power loss. Returns null if it can. */
export function whyNoPowerLoss(): string | null {
  if (process.getuid?.() !== 0) return "only root may mount a file system";
  const directories = (process.env["PATH"] ?? "").split(":").concat("/usr/sbin", "/sbin");
  const missing = TOOLS.filter((tool) => !directories.some((at) => existsSync(join(at, tool))));
  return missing.length > 0 ? `${missing.join(", ")} not found` : whyNoMount();
}

/** Explains why mounting fails, if it does. Even root in a container may be forbidden to mount. */
function whyNoMount(): string | null {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-mount-"));
  const image = join(directory, "disk.ext4");
  const mountPoint = join(directory, "disk");
  try {
    mkdirSync(mountPoint);
    writeFileSync(image, "");
    truncateSync(image, IMAGE_BYTES);
    execFileSync("mkfs.ext4", ["-q", "-F", image], { stdio: "pipe" });
    execFileSync("mount", ["-o", "loop", image, mountPoint], { stdio: "pipe" });
    execFileSync("umount", [mountPoint], { stdio: "pipe" });
    return null;
  } catch (error) {
    return `no file system can be mounted: ${error instanceof Error ? error.message : error}`;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
