/** The commands as `kv --help` lists them: one line each, by what people want to do. */
import { type Command, Help } from "commander";

export const overview: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "Keys:": {
    get: "print a value",
    put: "write a value, from a file with @FILE",
    edit: "change a value in $EDITOR",
    delete: "delete a key, or many",
    cas: "write only if the revision is as expected",
    batch: "write several keys, or none",
    txn: "write if conditions hold",
    history: "show the versions of a key",
    diff: "compare two versions of a key",
  },
  "Many keys:": {
    list: "show keys and values",
    tree: "show keys like directories and files",
    count: "count keys",
    watch: "show changes as they happen",
    export: "print keys and values as JSON lines",
    import: "write what kv export has printed",
    compact: "delete old versions",
  },
  "Coordination:": {
    lock: "run a command under a lock",
    elect: "run a command while this process leads",
    lease: "keys that end with their process",
  },
  "Cluster:": {
    status: "show the nodes and members",
    top: "watch the members and the load",
    check: "find problems, and say what to do",
    bench: "measure how fast the cluster is",
    members: "show, add and remove members",
    leader: "transfer the leadership",
    hash: "compare the data of the nodes",
    encryption: "manage encryption keys",
    snapshot: "save and check backups",
    "peer-certs": "issue certificates for nodes",
    "copy-etcd": "move the data of an etcd here",
    audit: "check the log of what clients did",
  },
  "Settings:": {
    shell: "run commands at a prompt",
    context: "name clusters, and choose one",
    login: "sign in at your identity provider",
    logout: "sign out",
    "can-i": "ask who may do something, and why",
    token: "make a token from the cluster's secret",
    completion: "complete commands and keys at Tab",
  },
};

/** The first argument of each command of `kubectl kv`, which has it in its usage. */
export const CLUSTER_ARGUMENT = "cluster";

/** Without "[options]", so that a line fits: the help of each command has them. */
function termOf(command: Command): string {
  const own = command.registeredArguments.filter((one) => one.name() !== CLUSTER_ARGUMENT);
  return [command.name(), ...own.map(argumentTerm)].join(" ");
}

function argumentTerm(argument: Command["registeredArguments"][number]): string {
  const text = `${argument.name()}${argument.variadic ? "..." : ""}`;
  return argument.required ? `<${text}>` : `[${text}]`;
}

const order = Object.values(overview).flatMap((summaries) => Object.keys(summaries));

/** Others, such as `help`, come last. */
function rankOf(command: Command): number {
  return order.indexOf(command.name()) + 1 || order.length + 1;
}

export function groupCommands(program: Command): void {
  const visibleCommands = (command: Command): Command[] =>
    new Help().visibleCommands(command).sort((a, b) => rankOf(a) - rankOf(b));
  program.configureHelp({ subcommandTerm: termOf, visibleCommands });
  program.commandsGroup("Settings:").helpCommand(true);
  for (const [group, summaries] of Object.entries(overview)) {
    for (const command of program.commands) {
      const summary = summaries[command.name()];
      if (summary !== undefined) command.helpGroup(group).summary(summary);
    }
  }
  for (const command of program.commands) nameHelp(command, program.name());
}

/** What a mistake is followed by. */
function nameHelp(command: Command, parent: string): void {
  const name = `${parent} ${command.name()}`;
  command.showHelpAfterError(`(${name} --help shows how to use it)`);
  for (const one of command.commands) nameHelp(one, name);
}
