/**
 * `kubectl kv`: runs the commands of `kv` against a KVCluster. Each command takes the KVCluster's
 * name as its first argument, and otherwise shares its code with `kv`.
 */
import { Command } from "commander";
import { saveSnapshot } from "../commands/snapshot.ts";
import { EXIT_CODES_HELP } from "../exit-codes.ts";
import { CLUSTER_ARGUMENT, groupCommands } from "../overview.ts";
import { addStoreCommands, runProgram, withOutput } from "../program.ts";
import { actionOf } from "../session.ts";
import type { CliStreams } from "../streams.ts";
import {
  connectToPods,
  entryPods,
  findCluster,
  type PluginFlags,
  reportedPods,
} from "./connect.ts";
import { addConsoleCommand } from "./console.ts";
import { PodForwards } from "./port-forward.ts";
import { addSwitchCommands } from "./promote.ts";
import { addRecoverCommand } from "./recover.ts";
import { addReplaceKeyCommand } from "./replace-key.ts";
import { addRestartCommand } from "./restart.ts";
import { addSupportBundleCommand } from "./support-bundle.ts";

const EXAMPLES = `
Examples:
  kubectl kv status store               members, leader and stats of "store"
  kubectl kv put store greeting hello   write a value
  kubectl kv get store greeting -n shop
  kubectl kv list store --prefix users/
  kubectl kv shards store               shards, ranges and the running move
  kubectl kv console store              the web console, signed in
  kubectl kv restart store              one pod at a time, the leader last
  kubectl kv backup store store.kvsnap
  kubectl kv recover store              after a majority of the volumes is lost
  kubectl kv support-bundle store       diagnostics, without secrets

Required rights: get kvclusters, create pods/portforward, and get the Secret
NAME-auth. Without the Secret, --service-account NAME uses the rights that
spec.auth.policies gives an account, and requires create serviceaccounts/token.`;

/** Commands that find the KVCluster themselves, so the plugin opens no connection for them. */
const ownCommands: ReadonlySet<string> = new Set([
  "restart",
  "recover",
  "promote",
  "replace-recovery-key",
  "console",
  "support-bundle",
]);

/** Commands that report on each endpoint. */
const nodeCommands: ReadonlySet<string> = new Set(["status", "hash", "check"]);

/** A command whose subcommands take the KVCluster's name as their first argument. */
class PluginCommand extends Command {
  override createCommand(name?: string): Command {
    return new PluginCommand(name).argument(`<${CLUSTER_ARGUMENT}>`, "name of the KVCluster");
  }
}

export function createPlugin(streams: CliStreams, forwards: PodForwards, isJson = false): Command {
  const program = new PluginCommand("kubectl kv")
    .description("Manage a KVCluster through the Kubernetes API server.")
    .usage(`[options] <command> <${CLUSTER_ARGUMENT}> ...`)
    .option("-n, --namespace <name>", "the KVCluster's namespace")
    .option("--context <name>", "the context of the kubeconfig")
    .option("--kubeconfig <file>", "the kubeconfig")
    .option("--as <user>", "the user to impersonate")
    .option("--service-account <name>", "use this service account's rights in the store")
    .addHelpText("after", `${EXAMPLES}\n${EXIT_CODES_HELP}`);
  withOutput(program, streams, isJson);
  addStoreCommands(program, streams);
  const parts = { streams, forwards };
  program.commandsGroup("Kubernetes:");
  program
    .command("backup <file>")
    .description('write a consistent copy of the whole store to a file; "-": standard output')
    .summary("save a copy of the store")
    .option("--stale", "without a leader, from the most advanced member; may lack writes")
    .action(actionOf(streams, saveSnapshot));
  addRestartCommand(program, parts);
  addRecoverCommand(program, parts);
  addSwitchCommands(program, parts);
  addReplaceKeyCommand(program, parts);
  addConsoleCommand(program, parts);
  addSupportBundleCommand(program, parts);
  groupCommands(program);
  program.hook("preAction", async (_program, command) => {
    if (ownCommands.has(command.name()) && command.parent === program) return;
    const flags = command.optsWithGlobals<PluginFlags>();
    const name = command.args.shift() ?? "";
    const found = await findCluster(name, flags, streams);
    const pods =
      nodeCommands.has(command.name()) && command.parent === program
        ? reportedPods(found)
        : entryPods(found);
    command.setOptionValue("reached", await connectToPods(found, pods, parts));
    // If the user named the KVCluster of one shard, sets `--shard` to that shard's number.
    const { shard } = found.cluster;
    if (shard > 0 && !("shard" in flags)) command.setOptionValue("shard", String(shard));
  });
  return program;
}

const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Runs `kubectl kv` with arguments, without the program's own name. Never throws. */
export async function runPlugin(args: readonly string[], streams: CliStreams): Promise<number> {
  await using forwards = new PodForwards();
  const kill = (): void => forwards.kill();
  const stop = (signal: NodeJS.Signals): void => {
    // If the signal has another listener, as in `kv lock`, that listener cleans up and exits.
    if (process.listenerCount(signal) > 1) return;
    kill();
    process.off(signal, stop);
    process.kill(process.pid, signal);
  };
  process.on("exit", kill);
  for (const signal of STOP_SIGNALS) process.on(signal, stop);
  try {
    return await runProgram(args, streams, (_streams, isJson) =>
      createPlugin(streams, forwards, isJson),
    );
  } finally {
    process.off("exit", kill);
    for (const signal of STOP_SIGNALS) process.off(signal, stop);
  }
}
