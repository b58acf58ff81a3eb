/** Creates and reopens the RocksDB databases into which backups are restored. */
import { copyFileSync, linkSync } from "node:fs";
import { type Engine, ioError } from "../../mvcc/index.ts";
import { directoryOf, realFiles } from "../files.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "./rocksdb.ts";
import { removeUnprovenLog } from "./rocksdb-wal.ts";

/** The file whose presence makes a directory a RocksDB database. */
const CURRENT = "CURRENT";

/** Deletes a closed engine, if any. An interruption leaves nothing that can be reopened. */
export function removeEngine(path: string): void {
  if (realFiles.exists(`${path}/${CURRENT}`)) {
    realFiles.unlink(`${path}/${CURRENT}`);
    realFiles.syncDirectory(path);
  }
  realFiles.removeTree(path);
}

/** Deletes a directory, and creates an empty RocksDB engine in it. */
export async function recreateEngine(path: string): Promise<Engine> {
  removeEngine(path);
  const engine = await RocksEngine.open(path, ROCKS_DEFAULTS);
  realFiles.syncDirectory(directoryOf(path));
  return engine;
}

/**
 * Opens an engine after a crash.
 * @returns null if there is none.
 * @throws StorageError
 */
export async function reopenEngine(path: string): Promise<Engine | null> {
  if (!realFiles.exists(`${path}/${CURRENT}`)) return null;
  removeUnprovenLog(realFiles, path);
  return await RocksEngine.open(path, ROCKS_DEFAULTS);
}

/**
 * Opens a copy of a closed engine. Like a checkpoint of RocksDB, it shares the table files, which
 * never change. On a file system without hard links, it moves the engine instead.
 */
export function forkEngine(from: string, to: string): Promise<Engine> {
  realFiles.makeDirectory(to);
  const names = realFiles.list(from);
  const isTable = (name: string): boolean => name.endsWith(".sst");
  if (names.filter(isTable).every((name) => tryLink(`${from}/${name}`, `${to}/${name}`))) {
    for (const name of names.filter((one) => !isTable(one)))
      copy(`${from}/${name}`, `${to}/${name}`);
    realFiles.syncDirectory(to);
  } else {
    realFiles.removeTree(to);
    realFiles.rename(from, to);
    realFiles.syncDirectory(directoryOf(from));
  }
  return RocksEngine.open(to, ROCKS_DEFAULTS);
}

function tryLink(from: string, to: string): boolean {
  try {
    linkSync(from, to);
    return true;
  } catch {
    return false;
  }
}

function copy(from: string, to: string): void {
  try {
    copyFileSync(from, to);
  } catch (cause) {
    throw ioError(`copy ${from} to ${to}`, cause);
  }
  const file = realFiles.open(to);
  try {
    file.sync();
  } finally {
    file.close();
  }
}
