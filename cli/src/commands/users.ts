/** `kv users`: adds users to a policies file, and rotates their passwords. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { withoutLineBreak } from "@kvcluster/client/internal";
import { generatePassword, hashPassword } from "@kvcluster/client/password";
import {
  type Grant,
  type PolicyFile,
  USER_ISSUER,
  USER_NAME_PATTERN,
  USER_PASSWORDS_MAX,
} from "@kvcluster/protocol";
import { type Document, isSeq } from "yaml";
import { LOCAL_CONTEXT } from "../contexts.ts";
import { ConditionFailedError, NotFoundError, UsageError } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import { assertNamed, currentContext, dataDir } from "../settings.ts";
import { readAll } from "../streams.ts";
import { editPolicies, readPolicies } from "./policies-file.ts";
import { grantsOf } from "./token.ts";

interface Flags {
  readonly file?: string;
  readonly prefix?: readonly string[];
  readonly allKeys?: boolean;
  readonly verbs?: string;
  readonly passwordStdin?: boolean;
}

type Words = readonly string[];

/** Time for nodes to reload the file: they check it every 2 s, and reread it after 100 ms. */
const RELOAD_MS = 2500;
/** A valid password: one line of at least 8 characters (NIST SP 800-63B) that fits a login. */
const CHOSEN_FORM = /^.{8,256}$/u;

export async function add(session: Session, words: Words, flags: Flags): Promise<void> {
  const name = nameOf(words);
  const grants = wantedGrants(session, flags);
  const { password, hash } = await newPassword(session, flags);
  await edit(session, flags, ({ document, content }) => {
    if (content.users?.some((user) => user.name === name)) {
      throw new ConditionFailedError(`the user ${name} already exists; see kv users rotate`);
    }
    append(document, "users", { name, passwordHashes: [hash] });
    if (grants.length === 0) return;
    const policy = { name: policyName(name), match: { iss: USER_ISSUER, sub: name }, grants };
    if (content.policies.some((one) => one.name === policy.name)) {
      throw new ConditionFailedError(`the policy ${policy.name} already exists`);
    }
    append(document, "policies", policy);
  });
  if (password !== null) await session.print({ name, password }, password);
  if (grants.length === 0) {
    await session.note(`${name} needs a policy that matches iss: ${USER_ISSUER} and sub: ${name}`);
  }
}

export async function rotate(session: Session, words: Words, flags: Flags): Promise<void> {
  const name = nameOf(words);
  const { password, hash } = await newPassword(session, flags);
  await edit(session, flags, ({ document, content }) => {
    const { at, passwordHashes } = findUser(content, name);
    if (passwordHashes.length >= USER_PASSWORDS_MAX) {
      throw new ConditionFailedError(
        `${name} has two passwords; first run kv users retire ${name}`,
      );
    }
    document.setIn(["users", at, "passwordHashes"], [hash, ...passwordHashes]);
  });
  if (password !== null) await session.print({ name, password }, password);
  await session.note(`when all clients have the new password, run kv users retire ${name}`);
}

export async function retire(session: Session, words: Words, flags: Flags): Promise<void> {
  const name = nameOf(words);
  await edit(session, flags, ({ document, content }) => {
    const { at, passwordHashes } = findUser(content, name);
    document.setIn(["users", at, "passwordHashes"], passwordHashes.slice(0, 1));
  });
  await session.print({ name }, `${name} has only its newest password`);
}

export async function remove(session: Session, words: Words, flags: Flags): Promise<void> {
  const name = nameOf(words);
  await edit(session, flags, ({ document, content }) => {
    document.deleteIn(["users", findUser(content, name).at]);
    const policyAt = content.policies.findIndex(
      (policy) => policy.name === policyName(name) && policy.match["sub"] === name,
    );
    if (policyAt >= 0) document.deleteIn(["policies", policyAt]);
  });
  await session.print({ name }, `removed ${name}`);
}

export async function list(session: Session, _words: Words, flags: Flags): Promise<void> {
  const { users = [] } = await readPolicies(pathOf(session, flags));
  const rows = users.map(({ name, passwordHashes }) => ({
    name,
    passwords: passwordHashes.length,
  }));
  if (session.wantsDocuments) return await session.printDocument(rows);
  await session.printTable([
    ["NAME", "PASSWORDS"],
    ...rows.map(({ name, passwords }) => [name, String(passwords)]),
  ]);
}

/** Edits the policies file. For the local cluster, it also waits until the nodes reload it. */
async function edit(
  session: Session,
  flags: Flags,
  change: Parameters<typeof editPolicies>[1],
): Promise<void> {
  await editPolicies(pathOf(session, flags), change);
  if (flags.file === undefined) await sleep(RELOAD_MS);
}

function pathOf({ flags, streams: { env } }: Session, { file }: Flags): string {
  assertNamed("--file", file);
  if (file !== undefined) return file;
  const local = join(dataDir(env), "policies.yaml");
  // Defaults to the local cluster's policies file only if the user has selected that cluster.
  const isMeant = env["KV_DATA"] !== undefined || currentContext(flags, env) === LOCAL_CONTEXT;
  if (isMeant && existsSync(local)) return local;
  throw new UsageError("no local cluster is selected: name the nodes' policies file with --file");
}

function nameOf([name = ""]: Words): string {
  if (USER_NAME_PATTERN.test(name)) return name;
  throw new UsageError(`a user's name has up to 64 letters, digits and ._@-, got "${name}"`);
}

function policyName(user: string): string {
  return `user:${user}`;
}

function wantedGrants(session: Session, flags: Flags): readonly Grant[] {
  if (flags.allKeys && flags.prefix) {
    throw new UsageError("--prefix and --all-keys are mutually exclusive");
  }
  if (flags.allKeys || flags.prefix) {
    return grantsOf({ verbs: "read,write", ...flags }, session.currentPrefix);
  }
  if (flags.verbs !== undefined) throw new UsageError("--verbs needs --prefix or --all-keys");
  return [];
}

/** Generates or reads a password. Returns its hash, and the password too if it was generated. */
async function newPassword(
  session: Session,
  flags: Flags,
): Promise<{ readonly password: string | null; readonly hash: string }> {
  if (flags.passwordStdin !== true) return await generatePassword();
  const bytes = withoutLineBreak(Buffer.from(await readAll(session.streams.stdin)));
  const chosen = new TextDecoder().decode(bytes);
  if (CHOSEN_FORM.test(chosen)) return { password: null, hash: await hashPassword(chosen) };
  throw new UsageError("the password must be one line of 8 to 256 characters");
}

function findUser({ users = [] }: PolicyFile, name: string) {
  const at = users.findIndex((user) => user.name === name);
  const user = users[at];
  if (user === undefined) throw new NotFoundError(`no such user: ${name}`);
  return { ...user, at };
}

function append(document: Document, field: "users" | "policies", item: object): void {
  const items = document.get(field);
  const node = document.createNode(item, { aliasDuplicateObjects: false });
  if (isSeq(items) && items.items.length > 0) items.add(node);
  else document.set(field, document.createNode([node]));
}
