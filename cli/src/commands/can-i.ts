/** `kv can-i`: whether a token may do something, and which rule decides it. */

import type { KVStoreClient } from "@kvcluster/client";
import type {
  AccessRules,
  Claims,
  Grant,
  JsonRange,
  PolicyInForce,
  Verb,
} from "@kvcluster/protocol";
import type { Command } from "commander";
import { CommandFailedError, exitCodes, UsageError } from "../exit-codes.ts";
import { actionOf, type Session, show } from "../session.ts";
import type { CliStreams } from "../streams.ts";

/** A copy of the protocol's verbs, because loading its schemas would slow down `kv --help`. */
const verbs: readonly Verb[] = ["read", "write", "admin"];

interface CanIFlags {
  readonly for?: readonly string[];
}

/** Parses claims given as `name=value` or as a bare subject. A repeated claim becomes a list. */
function claimsOf(words: readonly string[]): Claims {
  const claims = new Map<string, string | string[]>();
  for (const word of words) {
    const at = word.indexOf("=");
    const [name, value] = at === -1 ? ["sub", word] : [word.slice(0, at), word.slice(at + 1)];
    if (name === "" || value === "")
      throw new UsageError(`--for must be a subject or name=value, got "${word}"`);
    const before = claims.get(name);
    claims.set(name, before === undefined ? value : [before, value].flat());
  }
  return Object.fromEntries(claims);
}

function describeGrants(grants: readonly Grant[]): string {
  if (grants.length === 0) return "it on a key or a range";
  return grants
    .map(({ prefix, verbs: granted }) => {
      const keys = prefix === "" ? "all keys" : `keys that begin with ${show(Buffer.from(prefix))}`;
      return `${granted.join(", ")} on ${keys}`;
    })
    .join("; ");
}

function describePolicy({ name, namespace, grants, warning }: PolicyInForce): string {
  const suffix = warning === undefined ? "" : ` (${warning})`;
  const scope = namespace === undefined ? "" : ` in the namespace ${show(Buffer.from(namespace))}`;
  return `policy ${name} grants ${describeGrants(grants)}${scope}${suffix}`;
}

/** Describes the trusted signing keys. Tokens that are signed with them need no policy. */
function describeTrust({ keys }: AccessRules): string {
  const issuers = [...new Set(keys.map(({ issuer }) => issuer))];
  return issuers.length === 0
    ? ""
    : `. Tokens of ${issuers.join(" and ")} can carry grants of their own`;
}

interface Verdict {
  readonly allowed: boolean;
  readonly why: string;
  readonly document: object;
}

interface Action {
  readonly verb: Verb;
  /** The key to check. Null for the `admin` verb, which doesn't apply to keys. */
  readonly key: string | null;
}

function describeAction({ verb, key }: Action): string {
  return key === null ? verb : `${verb} on ${show(Buffer.from(key))}`;
}

/** Whether a key is in a range of a role. */
function isInRange(key: string, range: JsonRange): boolean {
  const toBytes = (text?: string, base64 = ""): Buffer =>
    text === undefined ? Buffer.from(base64, "base64") : Buffer.from(text);
  const [wanted, start] = [Buffer.from(key), toBytes(range.key, range.keyBase64)];
  if (range.prefix === true) return wanted.subarray(0, start.length).equals(start);
  if ((range.end ?? range.endBase64) === undefined) return wanted.equals(start);
  const end = toBytes(range.end, range.endBase64);
  return wanted.compare(start) >= 0 && (end.length === 0 || wanted.compare(end) < 0);
}

async function judgeOwnToken({ admin }: KVStoreClient, action: Action): Promise<Verdict> {
  const { grants: all, ...about } = await admin.access();
  const { verb, key } = action;
  const grants = all.filter(
    ({ prefix, verbs: granted }) =>
      granted.includes(verb) && (key === null ? prefix === "" : key.startsWith(prefix)),
  );
  const ranges = about.ranges?.filter((one) => one.verbs.includes(verb)) ?? [];
  const allowed = grants.length > 0 || (key !== null && ranges.some((one) => isInRange(key, one)));
  const why = allowed
    ? `your token has ${describeGrants(grants)}`
    : `nothing grants your token ${describeAction(action)}`;
  return { allowed, why, document: { ...about, grants } };
}

async function judgeClaims(
  { admin }: KVStoreClient,
  { as, ...action }: Action & { readonly as: Claims },
): Promise<Verdict> {
  const { verb, key } = action;
  const rules = await admin.accessRules({ verb, as, ...(key === null ? {} : { key }) });
  const { policies } = rules;
  const why =
    policies.length > 0
      ? policies.map(describePolicy).join("\n     ")
      : `no policy grants ${describeAction(action)}${describeTrust(rules)}`;
  return { allowed: policies.some(({ warning }) => !warning), why, document: rules };
}

async function canI(
  session: Session,
  [word, key = null]: readonly (string | null)[],
  { for: claims }: CanIFlags,
): Promise<void> {
  const verb = verbs.find((one) => one === word);
  if (verb === undefined)
    throw new UsageError(`the verb must be one of ${verbs.join(", ")}; got "${word}"`);
  if ((key === null) !== (verb === "admin")) {
    throw new UsageError(verb === "admin" ? "admin isn't bound to a key" : `${verb} needs a key`);
  }
  if (key === "") throw new UsageError("the key is empty");
  const { allowed, why, document } = await session.withClient((client) =>
    claims === undefined
      ? judgeOwnToken(client, { verb, key })
      : judgeClaims(client, { verb, key, as: claimsOf(claims) }),
  );
  const response = allowed ? "yes" : "no";
  await session.print({ allowed, ...document }, allowed ? `yes: ${why}` : response, response);
  if (!allowed) throw new CommandFailedError(why, exitCodes.notAllowed);
}

export function addCanICommand(program: Command, streams: CliStreams): void {
  const collect = (claim: string, before: readonly string[] = []): string[] => [...before, claim];
  program
    .command("can-i <verb> [key]")
    .description(
      "show whether your token may read or write a key or administer the cluster, and why; " +
        "--for checks another identity (needs admin)",
    )
    .option(
      "--for <claim>",
      "a subject, or any claim as name=value; may be repeated. iss defaults to the only issuer",
      collect,
    )
    .action(actionOf(streams, canI));
}
