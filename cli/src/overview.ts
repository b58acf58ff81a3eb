/** The commands as `kv --help` lists them: one line each, grouped by task. */
import { type Command, Help } from "commander";

export const overview: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "Keys:": {
    get: "print a value",
    put: "write a value, from a file with @FILE",
    edit: "change a value in $EDITOR",
    delete: "delete a key, or many (also: del, rm)",
    cas: "write only if the revision is as expected",
    batch: "write several keys, or none",
    txn: "write if conditions hold",
    history: "show the versions of a key",
    diff: "compare two versions of a key",
  },
  "Many keys:": {
    list: "show keys and values (also: ls)",
    tree: "show keys as a tree",
    count: "count keys",
    watch: "show changes as they happen",
    export: "print keys and values as JSON lines",
    import: "import the output of kv export",
    compact: "delete old versions",
  },
  "Coordination:": {
    lock: "run a command under a lock",
    elect: "run a command as the elected leader",
    lease: "manage leases, which expire keys",
  },
  "Cluster:": {
    status: "show the members and their state",
    top: "show who causes the load",
    check: "check the health of the cluster",
    profile: "take a CPU profile of a member",
    "log-level": "change the log level",
    bench: "measure throughput and latency",
    members: "show, add and remove members",
    leader: "transfer the leadership",
    shards: "show shards, and move keys",
    tenants: "show, move, export and delete tenants",
    hash: "compare the data of the nodes",
    encryption: "manage encryption keys",
    snapshot: "save, verify and restore backups",
    backup: "manage continuous backups",
    undo: "undo a deletion in Kubernetes",
    demote: "make the store read-only",
    promote: "promote a standby, or undo a demotion",
    "peer-certs": "issue certificates for nodes",
    "copy-etcd": "copy the data of an etcd cluster",
    audit: "verify audit logs",
  },
  "Settings:": {
    shell: "run commands at a prompt",
    context: "switch between named clusters",
    login: "sign in at your identity provider",
    logout: "sign out",
    "can-i": "check a permission",
    token: "create a token from the secret",
    users: "manage users and their passwords",
    roles: "manage the permissions of users",
    completion: "set up shell completion",
  },
};

/** The name of the first argument of each `kubectl kv` command, as its usage line shows it. */
export const CLUSTER_ARGUMENT = "cluster";

/** Returns a command's entry in the help list, without "[options]" so that the line fits. */
function termOf(command: Command): string {
  const own = command.registeredArguments.filter((one) => one.name() !== CLUSTER_ARGUMENT);
  return [command.name(), ...own.map(argumentTerm)].join(" ");
}

function argumentTerm(argument: Command["registeredArguments"][number]): string {
  const text = `${argument.name()}${argument.variadic ? "..." : ""}`;
  return argument.required ? `<${text}>` : `[${text}]`;
}

const order = Object.values(overview).flatMap((summaries) => Object.keys(summaries));

/** Returns a command's position in the help list. Unlisted ones, such as `help`, come last. */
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
      // Set a command's help summary only if it has none. Some `kubectl kv` commands set their own.
      if (summary !== undefined && command.summary() === "")
        command.helpGroup(group).summary(summary);
    }
  }
  for (const command of program.commands) nameHelp(command, program.name());
}

/** Sets the hint that follows a usage error. */
function nameHelp(command: Command, parent: string): void {
  const name = `${parent} ${command.name()}`;
  command.showHelpAfterError(`(${name} --help shows how to use it)`);
  for (const one of command.commands) nameHelp(one, name);
}
