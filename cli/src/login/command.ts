/** `kv login` and `kv logout`: people sign in at their identity provider, in any browser. */
import { rmSync } from "node:fs";
import type { Command } from "commander";
import { withStops } from "../commands/lock.ts";
import {
  type Context,
  findContext,
  LOCAL_CONTEXT,
  readContexts,
  replaceFile,
  writeContexts,
} from "../contexts.ts";
import { NotFoundError, UsageError } from "../exit-codes.ts";
import { actionOf, type Session } from "../session.ts";
import { assertNamed, currentContext } from "../settings.ts";
import type { CliStreams } from "../streams.ts";
import type { Registration } from "./provider.ts";
import { loginPath, readLogin } from "./saved-login.ts";

interface LoginFlags {
  readonly issuer?: string;
  readonly clientId?: string;
  readonly scopes?: string;
}

/**
 * Returns the context to save the login under.
 * @throws UsageError if the cluster has none
 */
function contextNameOf({ flags, streams }: Session): string {
  assertNamed("--context", flags.context);
  const name = currentContext(flags, streams.env);
  if (name !== null && name !== LOCAL_CONTEXT) return name;
  const advice = "kv context add prod --endpoints https://…, then kv --context prod login";
  throw new UsageError(`signing in requires a context: ${advice}`);
}

function registrationOf(name: string, context: Context, flags: LoginFlags): Registration {
  assertNamed("--issuer", flags.issuer);
  assertNamed("--client-id", flags.clientId);
  assertNamed("--scopes", flags.scopes);
  const { issuer = context.issuer, clientId = context.clientId, scopes = context.scopes } = flags;
  if ((context.tokenFile ?? context.secretFile ?? context.passwordFile) !== undefined) {
    throw new UsageError(
      `the context ${name} has a file with credentials; add another one to sign in`,
    );
  }
  if (issuer !== undefined && clientId !== undefined) {
    return { issuer, clientId, ...(scopes !== undefined && { scopes }) };
  }
  throw new UsageError(
    `the first login to ${name} needs --issuer, the identity provider's URL, and --client-id, ` +
      "the OAuth client ID of kv",
  );
}

async function login(
  session: Session,
  _words: readonly string[],
  flags: LoginFlags,
): Promise<void> {
  const { env } = session.streams;
  const name = contextNameOf(session);
  const registration = registrationOf(name, findContext(readContexts(env), name), flags);
  const { signIn } = await import("./provider.ts");
  await withStops(async ({ interrupt: { signal } }) => {
    const tokens = await signIn(
      registration,
      ({ url, code }) => session.note(`Open ${url}\nand enter the code ${code}`),
      signal,
    );
    replaceFile(loginPath(env, name), { ...registration, ...tokens });
    // Reads the contexts again, because they may have changed while the user signed in.
    const file = readContexts(env);
    const context = { ...findContext(file, name), ...registration };
    writeContexts(env, { ...file, contexts: { ...file.contexts, [name]: context } });
  });
  // Checks that the cluster accepts tokens from this provider.
  const access = await session.withClient((client) => client.admin.access());
  const { subject, issuer, grants } = access;
  const rights = grants.length === 0 ? "; no policy grants you anything yet" : "";
  await session.print(
    { context: name, subject, issuer },
    `signed in to ${name} as ${subject}${rights}`,
  );
}

async function logout(session: Session): Promise<void> {
  const name = contextNameOf(session);
  const path = loginPath(session.streams.env, name);
  const saved = readLogin(path);
  rmSync(path, { force: true });
  if (saved === null) throw new NotFoundError(`you aren't signed in to ${name}`);
  const { revoke } = await import("./provider.ts");
  await revoke(saved, saved);
  await session.print({ context: name }, `signed out of ${name}`);
}

export function addLoginCommands(program: Command, streams: CliStreams): void {
  program
    .command("login")
    .description("sign in at your identity provider, with a code that you enter in a browser")
    .option("--issuer <url>", "the provider's URL; saved in the context")
    .option("--client-id <id>", "the OAuth client ID of kv; saved in the context")
    .option(
      "--scopes <list>",
      "scopes to ask for, such as email,roles; saved in the context " +
        "(default: profile, email and groups, if the provider offers them)",
    )
    .addHelpText(
      "after",
      "\nExample:\n  kv --context prod login --issuer https://id.example.com --client-id kv",
    )
    .action(actionOf(streams, login));
  program
    .command("logout")
    .description("delete the saved tokens and revoke them at the provider")
    .action(actionOf(streams, logout));
}
