/** Declares `kv backup`, `undo`, `demote` and `promote`, whose code is loaded on demand. */
import { type Command, Option } from "commander";
import { lazily } from "../commands/lazy.ts";
import { actionOf, type Task } from "../session.ts";
import type { CliStreams } from "../streams.ts";

const HELP = `
[url] is file:///DIRECTORY or s3://BUCKET/PREFIX. A <point> is a revision, a
time such as 2026-03-01T12:00:00Z, an age such as 15m, or "latest".

Environment (the defaults are those of the cluster of make run):
  KV_ARCHIVE            the archive's URL
  KV_KEY_RING_FILE      the cluster's key ring
  KV_RECOVERY_KEY_FILE  a recovery key, instead of the key ring

Example: find an accidental delete, and undo it
  kv backup changes --deletes --prefix users/
  kv backup restore-prefix --prefix users/ --to 1041`;

const TO = ["--to <point>", "a revision, a time, or an age such as 15m (default: latest)"] as const;

function run<Name extends string>(
  streams: CliStreams,
  load: () => Promise<Readonly<Record<NoInfer<Name>, Task<never>>>>,
  name: Name,
): ReturnType<typeof actionOf> {
  return actionOf(
    streams,
    lazily(async () => (await load())[name]),
  );
}

const cluster = () => import("./cluster.ts");
const archive = () => import("./archive.ts");

/** Declares a command that decrypts the archive. */
function addReader(group: Command, name: string): Command {
  return withReaderOptions(group.command(`${name} [url]`));
}

function withReaderOptions(command: Command): Command {
  return command
    .option("--timeline <id>", "the timeline to read, if not the cluster's own")
    .option("--key-ring <file>", "the key ring of the archived cluster")
    .option("--recovery-key <file>", "a recovery key, instead of the key ring")
    .option("--key-service <socket>", "the key service that has wrapped the keys")
    .option("--scratch <directory>", "where to put temporary data, up to the store's size");
}

const UNDO_HELP = `
It reads the store's history, and the archive if that is compacted. Objects that
exist stay as they are. The exit code is 4 if an object couldn't be restored.

Examples:
  kv undo namespace/shop
  kv undo deployment/web -n shop --dry-run
  kv undo configmaps -n shop --prefix /tenant-a/ --to 15m`;

export function addUndoCommand(program: Command, streams: CliStreams): void {
  const command = program
    .command("undo <kind> [name]")
    .description("bring a deleted namespace, kind or object back into a running Kubernetes")
    .option(
      "--prefix <prefix>",
      "the API server's --etcd-prefix, or its tenant's prefix",
      "/registry/",
    )
    .option("-n, --namespace <name>", 'the namespace of the objects (default: "default")')
    .option("--to <point>", "a revision, a time, or an age (default: before the last deletion)")
    .option("--dry-run", "only show the plan")
    .option("--yes", "don't ask for confirmation")
    .option("--force", "don't wait for a terminating namespace; stop its controller first")
    .option("--archive <url>", "the archive, as for kv backup")
    .option("--from <point>", "search the archive from here on (default: the last hour)");
  withReaderOptions(command)
    .addHelpText("after", UNDO_HELP)
    .action(run(streams, () => import("../undo/command.ts"), "undo"));
}

export function addBackupCommands(program: Command, streams: CliStreams): void {
  const group = program
    .command("backup")
    .description("inspect, test and restore continuous backups")
    .addHelpText("after", HELP);
  group
    .command("status")
    .description("show the running cluster's lag and restorable periods")
    .action(run(streams, cluster, "status"));
  group
    .command("now")
    .description("take a full backup, and wait for it")
    .action(run(streams, cluster, "now"));
  group
    .command("list [url]")
    .description("show the timelines, periods and full backups")
    .action(run(streams, archive, "list"));
  group
    .command("check [url]")
    .description("try to put, get, list and delete an object")
    .action(run(streams, archive, "check"));
  group
    .command("versions [url]")
    .description("show when objects of a versioned bucket were deleted or overwritten")
    .option("--limit <n>", "show the last n rows", "50")
    .action(run(streams, archive, "versions"));
  addReaders(group, streams);
  group
    .command("prune [url]")
    .description("delete an old timeline")
    .requiredOption("--timeline <id>", "the timeline to delete")
    .option("--dry-run", "only show what would be deleted")
    .option("--force", "also if the timeline seems to be in use")
    .option("--yes", "don't ask for confirmation")
    .action(run(streams, archive, "prune"));
  group
    .command("keygen <file>")
    .description("create a recovery key, and print its public key")
    .option("--post-quantum", "create a hybrid key, as age-keygen -pq does")
    .action(run(streams, archive, "keygen"));
  group
    .command("replace-key <key>")
    .description(
      "replace a leaked recovery key and the encryption key; <key> is the new public key, or " +
        "the file of its private key, which is created if it's missing",
    )
    .summary("replace a leaked recovery key")
    .option("--leaked <key>", "the public key or the file to replace")
    .option("--key-ring <file>", "the key ring of nodes that you run yourself; needs --leaked")
    .action(run(streams, () => import("./replace-key.ts"), "replaceKey"));
  program
    .command("demote")
    .description("make the store read-only, and wait until a standby can take over without loss")
    .option("--yes", "don't ask for confirmation")
    .action(run(streams, cluster, "demote"));
  program
    .command("promote")
    .description("promote the standby in KV_DATA, or make a demoted store writable again")
    .option("--force", "don't wait for the archive; the last writes may be lost")
    .option("--accept-loss", "also drop archived writes that can't be restored on all shards")
    .option("--timeline <id>", "the timeline that the standby takes over, if there is a choice")
    .option("--yes", "don't ask for confirmation")
    .action(run(streams, () => import("./promote.ts"), "promote"));
}

function addReaders(group: Command, streams: CliStreams): void {
  addReader(group, "changes")
    .description("show when keys were written or deleted")
    .option("--from <point>", "a revision, a time, or an age (default: the last hour)")
    .option(...TO)
    .option("--prefix <prefix>", "only keys that start with this")
    .option("--deletes", "only deletes")
    .option("--limit <n>", "show the last n revisions", "50")
    .action(run(streams, archive, "changes"));
  addReader(group, "export")
    .description("write one moment to a file, as kv snapshot save does")
    .requiredOption("--file <file>", "the file to write")
    .option(...TO)
    .action(run(streams, archive, "exportFile"));
  addReader(group, "restore")
    .description("start a new cluster from the archive, on an empty node")
    .option(...TO)
    .option("--config <file>", "the new node's configuration")
    .option("--dry-run", "only check the keys and the target, and print the plan")
    .option("--plan <json>", "the output of --dry-run --json; the same for all shards")
    .option("--shards <members>", "NAME=PEER_ADDRESS,… of the first node of each shard")
    .action(run(streams, archive, "restore"));
  const modes = "add missing keys, also overwrite changed ones, or also delete newer ones";
  addReader(group, "restore-prefix")
    .description("put keys of the running cluster back as they were")
    .requiredOption("--to <point>", 'a revision, a time, an age such as 15m, or "latest"')
    .option("--prefix <prefix>", "the keys to restore")
    .addOption(new Option("--all", "restore all keys").conflicts("prefix"))
    .option("--into <prefix>", "write the keys with this prefix instead")
    .addOption(
      new Option("--mode <mode>", modes)
        .choices(["add", "overwrite", "mirror"])
        .default("overwrite"),
    )
    .option("--dry-run", "only show the plan")
    .option("--yes", "don't ask for confirmation")
    .addHelpText(
      "after",
      "\nKeys that change after the plan are left alone. The exit code is then 4.",
    )
    .action(run(streams, () => import("./restore-prefix.ts"), "restorePrefix"));
  addReader(group, "test")
    .description("restore into a temporary directory, and check every value")
    .action(run(streams, archive, "test"));
}
