/** `kubectl kv console`: opens the store's web console in the browser, until Ctrl-C. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Auth } from "@kvcluster/client";
import { secure } from "@kvcluster/client/internal";
import type { Command } from "commander";
import { withStops } from "../commands/lock.ts";
import { actionOf, type Session } from "../session.ts";
import {
  entryPods,
  findAuth,
  findCluster,
  findTls,
  hostOf,
  NODE_PORT,
  openAny,
  type PluginParts,
} from "./connect.ts";
import { ConsoleServer } from "./console-server.ts";

/** Lifetime of a console token: a working day, as with `make run`. */
const TOKEN_TTL_SECONDS = 12 * 3_600;

async function createToken(auth: Auth): Promise<string> {
  if ("getToken" in auth) return await auth.getToken();
  if (!("secret" in auth)) throw new Error("a KVCluster's credentials are in memory");
  const { mintToken } = await import("@kvcluster/client");
  const { user, ...others } = auth;
  return mintToken({ ...others, subject: user, ttlSeconds: TOKEN_TTL_SECONDS });
}

/** Returns the command that opens a browser, or null if there is no display, as over SSH. */
function browserOf(env: Readonly<NodeJS.ProcessEnv>): string | null {
  if (process.platform === "darwin") return "open";
  const hasScreen = (env["DISPLAY"] ?? env["WAYLAND_DISPLAY"] ?? "") !== "";
  return hasScreen ? "xdg-open" : null;
}

async function openConsole(
  session: Session,
  [name = ""]: readonly string[],
  { flags, forwards }: { readonly flags: ConsoleFlags; readonly forwards: PluginParts["forwards"] },
): Promise<void> {
  const found = await findCluster(name, session.flags, session.streams);
  const { cluster, kubectl } = found;
  const auth = await findAuth(kubectl, cluster, session.flags);
  const tls = await findTls(kubectl, cluster);
  let pods = entryPods(found);
  const connect = () =>
    openAny({ ...cluster, pods }, async (pod) => {
      const socket = await forwards.connect(kubectl, pod, NODE_PORT);
      const ready = cluster.hasTls ? await secure(socket, hostOf(cluster, pod), tls) : socket;
      // Tries this pod first from now on, so that requests don't wait for unreachable pods.
      pods = [pod, ...pods.filter((other) => other !== pod)];
      return ready;
    });
  (await connect()).destroy();
  let browser = flags.open && session.isTerminal ? browserOf(session.streams.env) : null;
  await withStops(async ({ interrupt: { signal } }) => {
    await using server = new ConsoleServer({
      connect,
      createToken: () => createToken(auth),
      onLink: (link) => {
        void session.print({ link }, `This link signs you in, once:\n  ${link}`, link);
        if (browser === null) return;
        // If the browser doesn't start, the user can still open the printed link.
        spawn(browser, [link], { stdio: "ignore", detached: true })
          .once("error", () => {})
          .unref();
        browser = null;
      },
    });
    await server.open();
    await session.note("Ctrl-C closes the connection.");
    if (!signal.aborted) await once(signal, "abort");
  });
}

interface ConsoleFlags {
  /** Whether to open a browser. `--no-open` sets it to false. */
  readonly open: boolean;
}

export function addConsoleCommand(program: Command, { streams, forwards }: PluginParts): void {
  program
    .command("console")
    .description("open the web console in the browser, signed in, until Ctrl-C")
    .summary("open the web console, signed in")
    .option(
      "--no-open",
      "only print the link: other users of this machine can see a browser's arguments",
    )
    .action(
      actionOf<ConsoleFlags>(streams, (session, words, flags) =>
        openConsole(session, words, { flags, forwards }),
      ),
    );
}
