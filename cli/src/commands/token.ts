/** `kv token`: signs a token with the cluster's secret. */
import type { Grant, Verb } from "@kvcluster/protocol";
import type { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { actionOf, type Session } from "../session.ts";
import { assertNamed, parseDuration } from "../settings.ts";
import type { CliStreams } from "../streams.ts";

/** A copy of the protocol's verbs, because loading its schemas would slow down this command. */
const verbs: readonly Verb[] = ["read", "write", "admin"];

interface TokenFlags {
  readonly prefix?: readonly string[];
  readonly namespace?: string;
  readonly verbs: string;
  readonly ttl: string;
  readonly subject: string;
  readonly issuer?: string;
  readonly audience?: string;
}

/**
 * Returns the grants that `--prefix` and `--verbs` describe.
 * @throws UsageError
 */
export function grantsOf(
  flags: Pick<TokenFlags, "prefix" | "verbs">,
  currentPrefix: string,
): Grant[] {
  const wanted = flags.verbs.split(",").map((verb) => verb.trim());
  const known = verbs.filter((verb) => wanted.includes(verb));
  const unknown = wanted.find((name) => !verbs.some((verb) => verb === name));
  if (unknown !== undefined) {
    throw new UsageError(`--verbs: no such verb: ${unknown} (there are ${verbs.join(", ")})`);
  }
  for (const prefix of flags.prefix ?? []) assertNamed("--prefix", prefix);
  const prefixes = flags.prefix?.map((prefix) => currentPrefix + prefix) ?? [""];
  return prefixes.map((prefix) => ({ prefix, verbs: known }));
}

async function token(
  session: Session,
  _words: readonly string[],
  flags: TokenFlags,
): Promise<void> {
  const secretFile = session.flags.secretFile ?? session.streams.env["KV_SECRET_FILE"];
  if (secretFile === undefined) throw new UsageError("--secret-file is required to create a token");
  const { subject, issuer, audience, namespace } = flags;
  for (const [name, text] of Object.entries({ subject, issuer, audience, namespace })) {
    assertNamed(`--${name}`, text);
  }
  const grants = grantsOf(flags, session.currentPrefix);
  const { mintToken, readSecret } = await import("@kvcluster/client");
  const minted = mintToken({
    secret: await readSecret(secretFile),
    subject: flags.subject,
    ttlSeconds: parseDuration(flags.ttl, "--ttl"),
    grants,
    ...(namespace === undefined ? {} : { namespace }),
    ...(flags.issuer === undefined ? {} : { issuer: flags.issuer }),
    ...(flags.audience === undefined ? {} : { audience: flags.audience }),
  });
  await session.print({ token: minted }, minted);
}

export function addTokenCommand(program: Command, streams: CliStreams): void {
  const collect = (prefix: string, before: readonly string[] = []): string[] => [...before, prefix];
  program
    .command("token")
    .description("create a token from the cluster's secret (--secret-file)")
    .option(
      "--prefix <prefix>",
      "prefix of the keys that it can access; may be repeated (default: every key)",
      collect,
    )
    .option("--namespace <prefix>", "prefix that it sees as the whole store; --prefix is inside it")
    .option("--verbs <verbs>", `any of ${verbs.join(",")}`, "read,write")
    .option("--ttl <time>", "how long it is valid: 90s, 15m, 12h, 30d", "1h")
    .option("--subject <name>", "subject of the token, for logs and policies", "kv")
    .option("--issuer <name>", "the issuer that the nodes expect (default: kvcluster)")
    .option("--audience <name>", "the audience that the nodes expect (default: kvcluster)")
    .action(actionOf(streams, token));
}
