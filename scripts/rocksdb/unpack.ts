/**
 * Adds the linux-arm64 binary to the installed RocksDB package, which has none. `make install` runs
 * this on linux-arm64, `make images ARCH=arm64` anywhere. build.ts made the binary
 * (docs/adr/0005-rocksdb-on-arm64.md).
 */
import { copyFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { zstdDecompressSync } from "node:zlib";

const directory = import.meta.dirname;
export const packedBinary: string = join(directory, "linux-arm64.node.zst");
export const licences: string = join(directory, "linux-arm64.licences.txt");

/**
 * Installs RocksDB's arm64 binary.
 * @param root the repository, with its packages installed
 */
export function unpackRocks(root: string): void {
  const target = join(root, "node_modules/rocksdb/prebuilds/linux-arm64");
  mkdirSync(target, { recursive: true });
  const binary = join(target, "@nxtedition+rocksdb.node");
  // Write to a temporary file and rename it, since a node or another build may run meanwhile.
  const part = `${binary}.${process.pid}`;
  writeFileSync(part, zstdDecompressSync(readFileSync(packedBinary)), { mode: 0o755 });
  renameSync(part, binary);
  copyFileSync(licences, join(target, "LICENCES.txt"));
}

if (import.meta.main) unpackRocks(join(directory, "../.."));
