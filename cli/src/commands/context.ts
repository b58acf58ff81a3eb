/** `kv context …`: saves clusters under names, so that commands need no connection flags. */
import { resolve } from "node:path";
import type { Command } from "commander";
import {
  type Context,
  contextFields,
  findContext,
  LOCAL_CONTEXT,
  readContexts,
  writeContexts,
} from "../contexts.ts";
import { UsageError } from "../exit-codes.ts";
import { actionOf, type Session } from "../session.ts";
import { clientOptions, currentContext, localEndpoint } from "../settings.ts";
import type { CliStreams } from "../streams.ts";

const NAME = /^[A-Za-z0-9][\w.-]{0,62}$/;

async function add(session: Session, [name = ""]: readonly string[]): Promise<void> {
  const { flags, streams } = session;
  const file = readContexts(streams.env);
  if (!NAME.test(name)) {
    throw new UsageError(
      `a context's name may only contain letters, digits, ".", "_" and "-", got "${name}"`,
    );
  }
  if (name === LOCAL_CONTEXT || Object.hasOwn(file.contexts, name)) {
    throw new UsageError(`the context ${name} already exists: remove it first`);
  }
  if (flags.endpoints === undefined) throw new UsageError("--endpoints is required");
  const context: Context = Object.fromEntries(
    contextFields.flatMap((field) => {
      const text = flags[field];
      if (text === undefined) return [];
      // File paths are made absolute, because a context is used from any directory.
      return [[field, field.endsWith("File") ? resolve(text) : text]];
    }),
  );
  const { endpoints, tls } = clientOptions({ ...flags, ...context }, {});
  const { parseEndpoints } = await import("@kvcluster/client");
  parseEndpoints(endpoints, tls);
  writeContexts(streams.env, { ...file, contexts: { ...file.contexts, [name]: context } });
  await session.print({ name, ...context }, `added ${name}; to use it: kv context use ${name}`);
}

async function use(session: Session, [name = ""]: readonly string[]): Promise<void> {
  const { env } = session.streams;
  const file = readContexts(env);
  const { endpoints = localEndpoint(env) } = findContext(file, name);
  writeContexts(env, { ...file, current: name === LOCAL_CONTEXT ? null : name });
  await session.print({ name, endpoints }, `switched to the context ${name}: ${endpoints}`);
  const isOverridden = env["KV_ENDPOINTS"] !== undefined || env["KV_CONTEXT"] !== undefined;
  if (isOverridden)
    await session.note("but KV_ENDPOINTS or KV_CONTEXT is set and takes precedence");
}

async function list(session: Session): Promise<void> {
  const { env } = session.streams;
  const { contexts } = readContexts(env);
  const current = currentContext(session.flags, env);
  const all = [[LOCAL_CONTEXT, {}] as const, ...Object.entries(contexts)];
  const rows = all.map(
    ([name, { endpoints = localEndpoint(env) }]: readonly [string, Context]) => ({
      name,
      endpoints,
      current: name === current,
    }),
  );
  if (session.wantsDocuments) return await session.printDocument(rows);
  await session.printTable([
    ["CURRENT", "NAME", "ENDPOINTS"],
    ...rows.map((row) => [row.current ? "*" : "", row.name, row.endpoints]),
  ]);
}

async function show(session: Session, [given]: readonly string[]): Promise<void> {
  const { env } = session.streams;
  const name = given ?? currentContext(session.flags, env);
  if (name === null) {
    throw new UsageError("no context is in use, because --endpoints or KV_ENDPOINTS is set");
  }
  const context = { endpoints: localEndpoint(env), ...findContext(readContexts(env), name) };
  if (session.wantsDocuments) return await session.printDocument({ name, ...context });
  await session.printFields(Object.entries({ name, ...context }));
}

async function remove(session: Session, [name = ""]: readonly string[]): Promise<void> {
  const { env } = session.streams;
  const file = readContexts(env);
  findContext(file, name);
  if (name === LOCAL_CONTEXT) throw new UsageError("the local cluster can't be removed");
  const { [name]: _, ...contexts } = file.contexts;
  writeContexts(env, { current: file.current === name ? null : file.current, contexts });
  await session.print({ name }, `removed ${name}; its token and certificate files weren't deleted`);
}

export function addContextCommands(program: Command, streams: CliStreams): void {
  const context = program.command("context").description("manage named clusters");
  context
    .command("add <name>")
    .description("save --endpoints, --token-file, --ca-file and similar flags under a name")
    .addHelpText(
      "after",
      "\nExample:\n  kv context add prod --endpoints https://kv.example.com:5001 \\\n" +
        "    --token-file ~/.kv/prod.token --ca-file ~/.kv/prod-ca.pem",
    )
    .action(actionOf(streams, add));
  context
    .command("use <name>")
    .description('switch to a context; "local" is the cluster that make run starts')
    .action(actionOf(streams, use));
  context.command("list").description("show all contexts").action(actionOf(streams, list));
  context
    .command("show [name]")
    .description("show the settings of a context (default: the current one)")
    .action(actionOf(streams, show));
  context
    .command("remove <name>")
    .description("remove a context")
    .action(actionOf(streams, remove));
}
