/** `kv log-level` and `kv profile`: a closer look at running nodes. */

import { writeFile } from "node:fs/promises";
import type { KVStoreClient, ShardOptions } from "@kvcluster/client";
import { logLevels } from "@kvcluster/protocol";
import { UsageError } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import { parseDuration } from "../settings.ts";
import { messageOf } from "./cluster.ts";
import { givenShard, isSharded, shardOf } from "./shard-choice.ts";

/** Returns a member's shard, or without a member all shards. */
async function shardsOf(client: KVStoreClient, member?: string): Promise<readonly ShardOptions[]> {
  if (member !== undefined) return [await shardOf(client, member)];
  if (!(await isSharded(client))) return [{}];
  return (await client.admin.shards()).shards.map(({ number }) => ({ shard: number }));
}

export async function setLogLevel(
  session: Session,
  [given, member]: readonly string[],
  flags: { readonly for: string },
): Promise<void> {
  const level = logLevels.find((one) => one === given);
  if (level === undefined) throw new UsageError(`the level must be one of ${logLevels.join(", ")}`);
  const durationMs = 1000 * parseDuration(flags.for, "--for");
  const body = { level, durationMs, ...(member !== undefined && { member }) };
  const reports = await session.withClient(async (client) => {
    const chosen = givenShard(session);
    const shards = chosen === null ? await shardsOf(client, member) : [chosen];
    const change = (at: ShardOptions) =>
      client.admin.setLogLevel(body, at).catch((error: unknown) => {
        if (shards.length === 1) throw error;
        return { members: [], silent: [{ name: `shard ${at.shard}`, why: messageOf(error) }] };
      });
    return await Promise.all(shards.map(change));
  });
  const members = reports.flatMap((one) => one.members).sort((a, b) => (a.name < b.name ? -1 : 1));
  const silent = reports.flatMap((one) => one.silent);
  if (session.wantsDocuments) await session.printDocument({ members, silent });
  else
    await session.printTable([["NAME", "LEVEL"], ...members.map((one) => [one.name, one.level])]);
  if (silent.length === 0 || members.some(({ name }) => name === member)) return;
  throw new Error(silent.map(({ name, why }) => `${name} didn't confirm: ${why}`).join("; "));
}

export async function saveProfile(
  session: Session,
  [member = "", file = `${member}.cpuprofile`]: readonly string[],
  flags: { readonly duration: string },
): Promise<void> {
  const durationMs = 1000 * parseDuration(flags.duration, "--duration");
  if (member === "") throw new UsageError("name a member");
  const profile = await session.withClient(async (client) => {
    const at = givenShard(session) ?? (await shardOf(client, member));
    return await client.admin.profile(member, { ...at, durationMs });
  });
  await writeFile(file, profile);
  await session.print({ file }, `Wrote ${file}. Chrome's DevTools and speedscope open it.`, file);
}
