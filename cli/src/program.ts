/** The `kv` command: its global flags, its help and its error handling. */

import { KVClientError } from "@kvcluster/client/internal";
import { Command, CommanderError, Option } from "commander";
import { addBackupCommands, addUndoCommand } from "./backup/commands.ts";
import { addCanICommand } from "./commands/can-i.ts";
import { addClusterCommands } from "./commands/cluster.ts";
import { addContextCommands } from "./commands/context.ts";
import { addDataCommands } from "./commands/data.ts";
import { addEditCommand } from "./commands/edit.ts";
import { addEncryptionCommands, addWrapKeysCommand } from "./commands/encryption.ts";
import { addInspectCommands } from "./commands/inspect.ts";
import { addKeyCommands } from "./commands/key-value.ts";
import {
  addAuditCommands,
  addBenchCommand,
  addCheckCommand,
  addCopyEtcdCommand,
  addDiagnosticCommands,
  addPeerCertsCommand,
  addRolesCommands,
  addShardsCommands,
  addShellCommand,
  addTenantsCommands,
  addTopCommand,
  addUsersCommands,
} from "./commands/lazy.ts";
import { addLeaseCommands } from "./commands/lease.ts";
import { addLockCommands, assertSeparated } from "./commands/lock.ts";
import { addSnapshotCommands } from "./commands/snapshot.ts";
import { addTokenCommand } from "./commands/token.ts";
import { EXIT_CODES_HELP, exitCodeOf, exitCodes, ToolError, UsageError } from "./exit-codes.ts";
import { version } from "./installed.ts";
import { addLoginCommands } from "./login/command.ts";
import { groupCommands } from "./overview.ts";
import { outputFormats } from "./session.ts";
import { localEndpoint, settingsHelp } from "./settings.ts";
import {
  addCompletionCommand,
  COMPLETION_REQUEST,
  printCompletions,
} from "./shell/completion-command.ts";
import { type CliStreams, write } from "./streams.ts";

const EXAMPLES = `
Examples:
  kv put greeting hello              write a value
  kv get greeting                    print it, byte for byte
  cat photo.jpg | kv put photo -     a value from standard input
  kv cas greeting 3 "hello again"    only if the revision is still 3
  kv list users/ --limit 20          also: kv ls, kv get --prefix
  kv txn if absent lock do put lock me else get lock
  kv watch --prefix users/           changes as they happen
  kv lock backup -- ./backup.sh      run a command under a lock
  kv put session/7 anna --ttl 60s    deleted after a minute
  kv elect scheduler -- ./serve.sh   run it on the elected leader only
  kv batch put a 1 put b 2 delete c  all or nothing, one revision
  kv export --prefix users/ > users.jsonl
  kv status                          members, their lag and sizes
  kv context use prod                switch to another cluster
  kv can-i write app/x --for system:serviceaccount:shop:web
  kv token --secret-file .data/secrets/jwt-secret --verbs read --ttl 1h`;

/** Sets up the output handling that `kv` and `kubectl kv` share. */
export function withOutput(program: Command, streams: CliStreams, isJson: boolean): Command {
  return program
    .version(version())
    .option("--timeout <time>", "time limit of the command: 30s, or milliseconds")
    .addOption(new Option("-o, --output <format>", "output format").choices(outputFormats))
    .option("--json", "same as -o json")
    .showHelpAfterError(`(${program.name()} --help lists the commands)`)
    .addHelpText("afterAll", ({ command }) =>
      command.parent === null
        ? ""
        : `\nOptions of all commands, such as -o: ${program.name()} --help`,
    )
    .exitOverride()
    .configureOutput({
      writeOut: (text) => streams.stdout.write(text),
      writeErr: (text) => isJson || streams.stderr.write(text),
    });
}

/**
 * Builds the `kv` command.
 * @param isJson if true, `runProgram` prints usage errors as JSON
 */
export function createProgram(streams: CliStreams, isJson = false): Command {
  const program = new Command("kv")
    .description("The command-line client of KVCluster.")
    .option("--context <name>", "the context to use (see kv context)")
    .option("--endpoints <urls>", "addresses of nodes or a load balancer, separated by commas")
    .addOption(new Option("--token <token>").hideHelp())
    .option("--token-file <file>", "file that contains the token")
    .option("--secret-file <file>", "the cluster's secret, instead of a token")
    .option("--password-file <file>", "file that contains the password of --user")
    .option("--user <name>", "user to log in as, or the subject for --secret-file")
    .option("--ca-file <file>", "CA certificates to trust, PEM")
    .option("--cert-file <file>", "certificate of this client, PEM")
    .option("--key-file <file>", "private key of the certificate, PEM")
    .addHelpText("after", `${EXAMPLES}\n${settingsHelp}\n${EXIT_CODES_HELP}`);
  withOutput(program, streams, isJson);
  addStoreCommands(program, streams);
  addTokenCommand(program, streams);
  addPeerCertsCommand(program, streams);
  addLoginCommands(program, streams);
  addSnapshotCommands(program, streams);
  addBackupCommands(program, streams);
  addUndoCommand(program, streams);
  addWrapKeysCommand(program, streams);
  addCopyEtcdCommand(program, streams);
  addAuditCommands(program, streams);
  addContextCommands(program, streams);
  addCompletionCommand(program, streams);
  groupCommands(program);
  return program;
}

/** Declares the commands that need only a cluster, which `kubectl kv` has too. */
export function addStoreCommands(program: Command, streams: CliStreams): void {
  addKeyCommands(program, streams);
  addInspectCommands(program, streams);
  addEditCommand(program, streams);
  addDataCommands(program, streams);
  addLockCommands(program, streams);
  addLeaseCommands(program, streams);
  addClusterCommands(program, streams);
  addShardsCommands(program, streams);
  addTenantsCommands(program, streams);
  addCheckCommand(program, streams);
  addEncryptionCommands(program, streams);
  addTopCommand(program, streams);
  addDiagnosticCommands(program, streams);
  addBenchCommand(program, streams);
  addCanICommand(program, streams);
  addUsersCommands(program, streams);
  addRolesCommands(program, streams);
  addShellCommand(program, streams, { create: createProgram, run: runProgram });
}

/** Runs `kv` with arguments, without the program's own name. Never throws. */
export async function runCli(args: readonly string[], streams: CliStreams): Promise<number> {
  if (args[0] !== COMPLETION_REQUEST) return await runProgram(args, streams, createProgram);
  await printCompletions(createProgram(streams), args.slice(1), streams);
  return exitCodes.ok;
}

/**
 * Runs a command line and prints any error.
 * @returns the exit code
 */
export async function runProgram(
  args: readonly string[],
  streams: CliStreams,
  create: typeof createProgram,
): Promise<number> {
  const isJson = asksForJson(args);
  try {
    assertUtf8(args);
    await create(streams, isJson)
      .hook("preAction", (_program, command) => assertSeparated(command, args))
      .parseAsync([...args], { from: "user" });
    return exitCodes.ok;
  } catch (thrown) {
    // The error of a command that was interrupted with Ctrl-C isn't shown.
    if (streams.shell?.stopped.aborted === true) return exitCodes.error;
    const error = firstOf(thrown);
    const isParserError = error instanceof CommanderError;
    // `--help` and `--version` end with a parser error whose exit code is 0.
    if (isParserError && error.exitCode === 0) return exitCodes.ok;
    const exitCode = isParserError ? exitCodes.usage : exitCodeOf(error);
    const message = describe(error, streams.env);
    const code = error instanceof KVClientError || error instanceof ToolError ? error.code : null;
    if (isJson) {
      await write(streams.stderr, `${JSON.stringify({ error: message, code, exitCode })}\n`);
    } else if (!isParserError) {
      await write(streams.stderr, `kv: ${message}\n`);
    }
    return exitCode;
  }
}

/** Returns the original error if `await using` has wrapped it in a cleanup error. */
function firstOf(error: unknown): unknown {
  return error instanceof Error && error.name === "SuppressedError" && "suppressed" in error
    ? firstOf(error.suppressed)
    : error;
}

/** Detects JSON output before parsing, so that usage errors can be printed as JSON too. */
function asksForJson(args: readonly string[]): boolean {
  return args.some((arg, i) => {
    const isOutput = ["-o", "--output"].includes(args[i - 1] ?? "");
    return ["--json", "-ojson", "--output=json"].includes(arg) || (isOutput && arg === "json");
  });
}

/** Rejects invalid UTF-8 in arguments. Node replaces it, so distinct keys would collide. */
function assertUtf8(args: readonly string[]): void {
  const malformed = args.findIndex((arg) => arg.includes("\ufffd"));
  if (malformed === -1) return;
  throw new UsageError(
    `argument ${malformed + 1} isn't valid UTF-8, or contains U+FFFD. Pass a value on standard ` +
      'input ("-"), and a key as keyBase64 to "kv batch -"',
  );
}

function describe(error: unknown, env: NodeJS.ProcessEnv): string {
  if (!(error instanceof Error)) return String(error);
  if (!(error instanceof KVClientError)) return error.message;
  if (error.code === "UNAUTHENTICATED") {
    return `${error.endpoint} needs a token: set KV_TOKEN, or use --token-file or --secret-file`;
  }
  return [error.message, ...adviceFor(error, env)].join("\n");
}

const untrusted: ReadonlySet<unknown> = new Set([
  ...["UNABLE_TO_VERIFY_LEAF_SIGNATURE", "UNABLE_TO_GET_ISSUER_CERT_LOCALLY"],
  ...["SELF_SIGNED_CERT_IN_CHAIN", "DEPTH_ZERO_SELF_SIGNED_CERT"],
]);

function adviceFor(
  { code, endpoint, cause }: KVClientError,
  env: NodeJS.ProcessEnv,
): readonly string[] {
  if (untrusted.has(Object(cause).code)) {
    return ["Pass the CA that issued its certificate with --ca-file."];
  }
  if (Object(cause).code === "UND_ERR_SOCKET" && endpoint?.startsWith("http:") === true) {
    return ["If it uses TLS, its address begins with https://."];
  }
  return code === "UNREACHABLE" && endpoint?.replace("https:", "http:") === localEndpoint(env)
    ? ["Start the local cluster with `make run`, or name another one with --endpoints."]
    : [];
}
