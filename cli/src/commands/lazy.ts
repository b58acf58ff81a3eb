/**
 * Declares the larger commands whose code is loaded only when they run, so that `kv get` and
 * `kv --help` start faster.
 */

import type { Command } from "commander";
import { actionOf, type Task } from "../session.ts";
import type { ShellOptions } from "../shell/shell.ts";
import type { CliStreams } from "../streams.ts";
import { SHARD_OPTION } from "./shard-choice.ts";

export function lazily<Flags>(load: () => Promise<Task<Flags>>): Task<Flags> {
  return async (...args) => await (await load())(...args);
}

export function addAuditCommands(program: Command, streams: CliStreams): void {
  const verify = lazily(async () => (await import("./audit-files.ts")).verifyAuditLog);
  program
    .command("audit")
    .description("work with audit logs")
    .command("verify <file>")
    .description(
      'check that no line of a log and its rotated files was changed, removed or moved; "-" ' +
        "reads standard input",
    )
    .action(actionOf(streams, verify));
}

function collect(value: string, before: readonly string[] = []): string[] {
  return [...before, value];
}

function withPermissionOptions(command: Command): Command {
  return command
    .option("--prefix <prefix>", "allow the keys with this prefix; may be repeated", collect)
    .option("--all-keys", "allow every key")
    .option("--verbs <verbs>", "read, write or both (default: read,write)");
}

export function addUsersCommands(program: Command, streams: CliStreams): void {
  const users = program
    .command("users")
    .description("manage the users, their passwords and their roles")
    .addHelpText(
      "after",
      "\nExample:\n  kv users add shop --prefix shop/ > shop.password\n" +
        "  kv --user shop --password-file shop.password put shop/open yes",
    );
  const declare = (usage: string, task: keyof typeof import("./users.ts")): Command =>
    users.command(usage).action(
      actionOf(
        streams,
        lazily(async () => (await import("./users.ts"))[task]),
      ),
    );
  const chosen = ["--password-stdin", "read the password instead of generating one"] as const;
  // In `kubectl kv`, `--namespace` is the Kubernetes namespace.
  const isTaken = program.options.some(({ long }) => long === "--namespace");
  const namespace = isTaken ? "--key-namespace" : "--namespace";
  withPermissionOptions(declare("add <name>", "add"))
    .description("add a user and print its password")
    .option("--role <role>", "grant an existing role; may be repeated", collect)
    .option(`${namespace} <prefix>`, "a prefix that the user sees as the whole store")
    .option("--no-password", "for a user with a client certificate")
    .option(...chosen);
  declare("rotate <name>", "rotate")
    .description("add a second password and print it")
    .option(...chosen);
  declare("retire <name>", "retire").description(
    "remove the older password, which ends a rotation",
  );
  declare("grant <name> <role>", "grant").description("give a user a role");
  declare("revoke <name> <role>", "revoke").description("take a role from a user");
  declare("remove <name>", "remove").description("remove a user and the role that add created");
  declare("list", "list").description("show the users");
}

export function addRolesCommands(program: Command, streams: CliStreams): void {
  const roles = program
    .command("roles")
    .description("manage the roles, which are sets of permissions for users")
    .addHelpText(
      "after",
      "\nExample:\n  kv roles set viewer --prefix shop/ --verbs read\n  kv users grant anna viewer",
    );
  const declare = (usage: string, task: "set" | "remove" | "list"): Command =>
    roles.command(usage).action(
      actionOf(
        streams,
        lazily(async () => (await import("./roles.ts"))[task]),
      ),
    );
  withPermissionOptions(declare("set <name>", "set")).description(
    "create a role, or replace its permissions",
  );
  declare("remove <name>", "remove").description("remove a role, and take it from all users");
  declare("list", "list").description("show the roles");
}

export function addCheckCommand(program: Command, streams: CliStreams): void {
  const check = lazily(async () => (await import("./check.ts")).check);
  program
    .command("check")
    .description(
      "check the quorum, replication, disks, certificates, clocks, audit logs and quotas, and " +
        "explain how to fix each problem",
    )
    .addHelpText("after", "\nExits with 1 if there is a problem or the check is incomplete.")
    .action(actionOf(streams, check));
}

export function addBenchCommand(program: Command, streams: CliStreams): void {
  const bench = lazily(async () => (await import("./bench.ts")).bench);
  program
    .command("bench")
    .description("measure write and read performance; this slows down other clients")
    .option("--time <time>", "time limit for puts, and again for gets", "5s")
    .option("--count <n>", "at most n requests of each kind", "100000")
    .option("--bytes <n>", "write at most n bytes", "67108864")
    .option("--clients <n>", "concurrent requests", "32")
    .option("--size <bytes>", "size of each value", "256")
    .option("--yes", "don't ask for confirmation")
    .addHelpText("after", "\nExample:\n  kv bench --clients 1       latency without queueing")
    .action(actionOf(streams, bench));
}

export function addPeerCertsCommand(program: Command, streams: CliStreams): void {
  const peerCerts = lazily(async () => (await import("./peer-certs.ts")).peerCerts);
  program
    .command("peer-certs <node...>")
    .description("issue certificates for nodes that you start by hand; the first run creates a CA")
    .requiredOption("--dir <directory>", "where the CA and the certificates are kept")
    .option("--cluster <name>", `name of the cluster, for a new CA (default: default)`)
    .option("--ttl <time>", "how long the certificates are valid: 12h, 90d", "365d")
    .option("--renew", "replace the nodes' certificates and keep their keys")
    .action(actionOf(streams, peerCerts));
}

export function addCopyEtcdCommand(program: Command, streams: CliStreams): void {
  const copyEtcd = lazily(async () => (await import("../copy-etcd/command.ts")).copyEtcd);
  program
    .command("copy-etcd <from> <to>")
    .description(
      "copy keys, values and leases from an etcd to a KVCluster, and compare them at the end.\n" +
        "Both are URLs of etcd's API, several with commas. Run it again to continue.",
    )
    .option("--prefix <prefix>", "only keys that start with this", "")
    .option("--follow", "then copy changes as they happen, until Ctrl-C")
    .option("--keep-revisions", "fail unless revisions can be kept, which needs a new KVCluster")
    .option("--abandon", "end an interrupted import without the source, and keep what was copied")
    .option("--delete-others", "delete keys that only the target has")
    .option("--from-user-file <file>", "NAME:PASSWORD for the source")
    .option("--from-ca-file <file>", "CA certificates of the source, PEM")
    .option("--from-cert-file <file>", "client certificate for the source, PEM")
    .option("--from-key-file <file>", "its private key, PEM")
    .option("--to-user-file <file>", "NAME:PASSWORD, for the target, instead of a token")
    .action(actionOf(streams, copyEtcd));
}

export function addImportEtcdCommand(snapshot: Command, streams: CliStreams): void {
  const run = lazily(async () => (await import("../copy-etcd/command.ts")).importSnapshot);
  snapshot
    .command("import-etcd <file> <to>")
    .description(
      "import an etcd snapshot into a new KVCluster, with its revisions, history and leases.\n" +
        "<to> has URLs of the port for etcd clients. Run it again to continue.",
    )
    .action(actionOf(streams, run));
}

export function addShellCommand(
  program: Command,
  streams: CliStreams,
  options: ShellOptions,
): void {
  const shell: Task<object> = async (session) => {
    const { runShell } = await import("../shell/shell.ts");
    await runShell(session, options);
  };
  program
    .command("shell")
    .description("run commands at a prompt, or one on each line of standard input")
    .addHelpText(
      "after",
      "\nExamples:\n  kv --context prod shell\n" +
        "  kv shell < commands.txt       stops at the first error",
    )
    .action(actionOf(streams, shell));
}

export function addShardsCommands(program: Command, streams: CliStreams): void {
  const run = (
    task: Exclude<keyof typeof import("./shards.ts"), "awaitMove">,
  ): ReturnType<typeof actionOf> =>
    actionOf(
      streams,
      lazily(async () => (await import("./shards.ts"))[task]),
    );
  const shards = program
    .command("shards")
    .description("show the shards, their ranges and the running move")
    .action(run("list"));
  shards.command("which <key>").description("show the shard that owns a key").action(run("which"));
  shards
    .command("hints [prefixes...]")
    .description("show or replace the prefixes whose directories the balancer keeps together")
    .option("--clear", "remove all hints")
    .addHelpText(
      "after",
      "\nHints are optional. They only make transactions within a directory faster.\n" +
        "\nExample:\n  kv shards hints users/    keeps all keys of users/anna/ on one shard",
    )
    .action(run("hints"));
  shards
    .command("move <prefix> <shard>")
    .description("move all keys with a prefix to a shard, and wait for it")
    .addHelpText("after", "\nThe move continues after Ctrl-C or --timeout.")
    .action(run("move"));
  shards
    .command("cancel")
    .description("cancel the running move, unless its range has switched")
    .action(run("cancel"));
  shards
    .command("recover <shard=url...>")
    .description("replace lost shards with the clusters that were built for them")
    .option("--yes", "don't ask for confirmation")
    .addHelpText(
      "after",
      "\nBuild each cluster with kv snapshot restore and --salvage, --replace or --abandon.\n" +
        "\nExample:\n  kv shards recover 2=http://10.0.2.1:5000",
    )
    .action(run("recover"));
  shards
    .command("clear-losses")
    .description("stop listing the last recovery's losses, once you have checked those ranges")
    .action(run("clearLosses"));
}

export function addTenantsCommands(program: Command, streams: CliStreams): void {
  const run = (task: keyof typeof import("../tenants/commands.ts")): ReturnType<typeof actionOf> =>
    actionOf(
      streams,
      lazily(async () => (await import("../tenants/commands.ts"))[task]),
    );
  const tenants = program
    .command("tenants")
    .description("show what each tenant uses; a tenant is the one prefix of a user or a policy")
    .action(run("list"));
  tenants
    .command("move <name> [shard]")
    .description("move a tenant to a shard of its own, or with 0 back to the shared shards")
    .action(run("move"));
  tenants
    .command("export <name>")
    .description("print a tenant's keys at one revision, without its prefix, for kv import")
    .option("--include-leased", "also keys that have a lease; an import makes them permanent")
    .addHelpText("after", "\nExample:\n  kv tenants export red | kv import --into /copy/")
    .action(run("exportKeys"));
  tenants
    .command("delete <name>")
    .description("delete a tenant's users, keys and leases")
    .option("--yes", "don't ask for confirmation")
    .option("--unlisted", "<name> is the prefix of a tenant that has no user or policy anymore")
    .action(run("remove"));
}

export function addDiagnosticCommands(program: Command, streams: CliStreams): void {
  program
    .command("log-level <level> [member]")
    .description("change the log level of all members, or of one, without a restart")
    .option("--for <time>", "time after which the configured level applies again", "15m")
    .option(...SHARD_OPTION)
    .addHelpText("after", "\nExample:\n  kv log-level debug node-2 --for 5m")
    .action(
      actionOf(
        streams,
        lazily(async () => (await import("./diagnostics.ts")).setLogLevel),
      ),
    );
  program
    .command("profile <member> [file]")
    .description("take a CPU profile of a running member")
    .option("--duration <time>", "time to profile, at most 30s", "5s")
    .option(...SHARD_OPTION)
    .addHelpText("after", "\nExample:\n  kv profile node-2 --duration 10s")
    .action(
      actionOf(
        streams,
        lazily(async () => (await import("./diagnostics.ts")).saveProfile),
      ),
    );
}

export function addTopCommand(program: Command, streams: CliStreams): void {
  program
    .command("top")
    .description("show the members, the busiest clients and keys, and slow requests, until Ctrl-C")
    .option("--by <order>", "sort by time, requests, bytes or rows", "time")
    .option("--limit <n>", "rows in each table", "5")
    .option("--interval <time>", "time between updates: 2s, 1m", "2s")
    .option("--count <n>", "stop after n updates")
    .option(...SHARD_OPTION)
    .addHelpText("after", "\nExample:\n  kv top --by bytes --count 1")
    .action(
      actionOf(
        streams,
        lazily(async () => (await import("./top.ts")).top),
      ),
    );
}
