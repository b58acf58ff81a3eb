/** Scratch engines for restores. */
import type { Engine } from "../../mvcc/index.ts";
import { realFiles } from "../files.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "./rocksdb.ts";

/** An empty RocksDB engine in a directory, which it deletes first. */
export function recreateEngine(path: string): Promise<Engine> {
  realFiles.removeTree(path);
  return RocksEngine.open(path, ROCKS_DEFAULTS);
}
