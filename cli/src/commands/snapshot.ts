/** `kv snapshot`: saves a backup of the cluster to a file, and restores from one. */
import { randomBytes } from "node:crypto";
import { createWriteStream } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname, join, resolve, sep } from "node:path";
import { pipeline } from "node:stream/promises";
import type { Command } from "commander";
import type { SourceFlags } from "../backup/source.ts";
import { actionOf, type Session } from "../session.ts";
import { assertNamed, dataDir } from "../settings.ts";
import type { CliStreams } from "../streams.ts";
import { addImportEtcdCommand } from "./lazy.ts";

interface SaveFlags {
  readonly stale?: boolean;
}

/** Saves a backup to a temporary file, syncs it and renames it, so it's never left partial. */
export async function saveSnapshot(
  session: Session,
  [path = ""]: readonly string[],
  flags: SaveFlags,
): Promise<void> {
  assertNamed("the file", path);
  const options = flags.stale === true ? { consistency: "stale" as const } : {};
  if (path === "-") {
    await session.withClient(async (client) => {
      const { body } = await client.snapshot(options);
      await pipeline(body, session.streams.stdout, { end: false });
    });
    return;
  }
  // The temporary name is random, because another save to the same path may be running.
  const partial = `${path}.partial-${randomBytes(6).toString("hex")}`;
  const file = { flags: "wx", mode: 0o600, flush: true };
  const { snapshot, size } = await session
    .withClient(async (client) => {
      const stream = await client.snapshot(options);
      const output = createWriteStream(partial, file);
      await pipeline(stream.body, output);
      await rename(partial, path);
      return { snapshot: stream, size: output.bytesWritten };
    })
    .finally(() => rm(partial, { force: true }));
  const directory = await open(dirname(path), "r");
  await directory.sync().finally(() => directory.close());
  const { index, term, revision, clusterId, node } = snapshot;
  const document = { path, bytes: size, index, term, revision, clusterId, node };
  const { formatBytes } = await import("@kvcluster/client/health");
  await session.print(
    document,
    `${path}: ${formatBytes(size)}, revision ${revision}, from ${node}`,
  );
}

/** Runs a command of the node's backup tool, and prints its result. */
async function useTool(session: Session, words: readonly string[], command: string): Promise<void> {
  assertNamed("the file", words[0]);
  const { runTool } = await import("../backup/tool.ts");
  const document = await runTool(session, [command, ...words]);
  if (session.wantsDocuments) return await session.printDocument(document);
  await session.printFields(fieldsOf(document));
}

/** Flattens a JSON document into table rows. Nested fields get dotted names. */
function fieldsOf(document: unknown, prefix = ""): readonly (readonly string[])[] {
  return Object.entries(Object(document)).flatMap(([name, value]) => {
    if (Array.isArray(value)) return [[prefix + name, value.join(", ")]];
    if (typeof value === "object") return fieldsOf(value, `${prefix}${name}.`);
    return [[prefix + name, String(value)]];
  });
}

interface SalvageFlags extends SourceFlags {
  readonly dryRun?: boolean;
  readonly archive?: string;
  readonly skipArchive?: boolean;
}

/** Returns the flags that let the backup tool compare a node's data with the local archive. */
async function archiveFlags(
  session: Session,
  directory: string,
  flags: SalvageFlags,
): Promise<readonly string[]> {
  // Imported on demand, so that other commands start without loading the schemas.
  const { localRecord, readerFlags } = await import("../backup/source.ts");
  const { env } = session.streams;
  if (flags.skipArchive === true && flags.archive === undefined) return ["--skip-archive"];
  const isLocal = resolve(directory).startsWith(join(resolve(dataDir(env)), sep));
  const local = isLocal ? localRecord(session).archive?.url : undefined;
  const archive = flags.archive ?? env["KV_ARCHIVE"] ?? local;
  if (archive === undefined) return [];
  const keys = readerFlags(session, flags);
  const values = {
    archive,
    "key-ring": keys["key-ring"],
    "recovery-key": keys["recovery-key"] ?? keys["optional-recovery-key"],
    "key-service": keys["key-service"],
  };
  return [
    ...Object.entries(values).flatMap(([name, value]) => (value ? [`--${name}=${value}`] : [])),
    ...(flags.skipArchive === true ? ["--skip-archive"] : []),
  ];
}

async function salvage(
  session: Session,
  words: readonly string[],
  flags: SalvageFlags,
): Promise<void> {
  const more =
    flags.dryRun === true ? ["--dry-run"] : await archiveFlags(session, words[0] ?? "", flags);
  await useTool(session, [...words, ...more], "salvage");
}

/** Help for the flags that `kv snapshot restore` passes to the backup tool without parsing them. */
const RESTORE_HELP = `
Restore options:
  --config <file>              the new node's settings
  --bump-revision <n>          how far the revision moves ahead (default: to the current time)
  --shards <name=address,...>  for a sharded backup: the node that each shard is restored on
  --salvage <data-dir>         instead of a file: a stopped member, with its whole log
  --replace <cluster-id>       rebuild only this lost shard, from the file or else the archive
  --abandon <cluster-id>       instead of a file: build an empty shard to replace this lost one
  --archive <url>              with --salvage or --replace: the archive (default: backup.url)
  --skip-archive               with --salvage: use only the member's data`;

export function addSnapshotCommands(program: Command, streams: CliStreams): void {
  const group = program.command("snapshot").description("save, verify and restore backups");
  group
    .command("save <file>")
    .description('write a consistent copy of the whole store to a file; "-": standard output')
    .option("--stale", "without a leader, from the most advanced member; may lack writes")
    .action(actionOf(streams, saveSnapshot));
  const tools = [
    ["inspect", 'check a backup and show what it contains; "-": standard input'],
    ["verify", "check a backup and decrypt every value (--key-ring FILE)"],
    ["restore", "start a new cluster from a backup, on an empty node (--config NODE.yaml)"],
  ] as const;
  for (const [name, description] of tools) {
    const command = name === "restore" ? "restore-snapshot" : name;
    group
      .command(`${name} <file> [settings...]`)
      .description(description)
      .allowUnknownOption()
      .addHelpText("after", name === "restore" ? RESTORE_HELP : "")
      .action(actionOf(streams, (session, words) => useTool(session, words, command)));
  }
  group
    .command("salvage <data-dir> [more-dirs-and-file...]")
    .description("write a backup of a stopped member, or of one per shard, with its whole log")
    .option("--dry-run", "only report what the directory contains")
    .option("--archive <url>", "the cluster's archive, which is used where it's ahead")
    .option("--skip-archive", "use only the members' data, although the archive may be ahead")
    .option("--key-ring <file>", "key ring that opens the archive")
    .option("--recovery-key <file>", "private recovery key, instead of the key ring")
    .option("--key-service <socket>", "key service that unwraps the keys")
    .action(actionOf(streams, salvage));
  addImportEtcdCommand(group, streams);
}
