/**
 * Chooses the shard for a command about members. Each shard has its own members and member IDs, and
 * consecutive requests may reach different shards, so every such command names its shard.
 */
import type { KVStoreClient, MemberRef, ShardOptions } from "@kvcluster/client";
import { NotFoundError, UsageError } from "../exit-codes.ts";
import { createClient, type Session } from "../session.ts";
import { parseShard } from "../settings.ts";

export const SHARD_OPTION = ["--shard <number>", "the shard, in a sharded store"] as const;

/** Maximum attempts per shard, so that a shard that is down doesn't delay the whole report. */
const SHARD_ATTEMPTS_MAX = 3;

/**
 * Returns the shard that `--shard` names, or null without the flag.
 * @throws UsageError
 */
export function givenShard({ flags }: Session): ShardOptions | null {
  return flags.shard === undefined ? null : { shard: parseShard(flags.shard) };
}

export async function isSharded(client: KVStoreClient): Promise<boolean> {
  return (await client.cluster()).shard !== undefined;
}

/**
 * Finds a member's shard by its name.
 * @throws UsageError if it could be in several
 */
export async function shardOf(
  client: KVStoreClient,
  member: MemberRef | null,
): Promise<ShardOptions> {
  if (!(await isSharded(client))) return {};
  if (typeof member !== "string") {
    throw new UsageError("the store has several shards: pass --shard, or the name of a member");
  }
  const { shards } = await client.admin.shards();
  const [found, other] = shards.filter(({ members }) =>
    members.some(({ name }) => name === member),
  );
  if (found === undefined) throw new NotFoundError(`no shard has the member ${member}`);
  if (other !== undefined) throw new UsageError(`several shards have ${member}: pass --shard`);
  return { shard: found.number };
}

/** Runs a task for each shard in order, and returns each result or error. */
export async function atEachShard<T>(
  session: Session,
  task: (client: KVStoreClient, options: ShardOptions) => Promise<T>,
): Promise<readonly { readonly result: PromiseSettledResult<T> }[]> {
  const { shards } = await session.withClient(({ admin }) => admin.shards());
  const tasks = shards.map(async ({ number, available }) => {
    const { limits, ...options } = session.clientOptions;
    const attempts = available ? {} : { attemptsMax: SHARD_ATTEMPTS_MAX };
    await using client = await createClient({ ...options, limits: { ...limits, ...attempts } });
    return await task(client, { shard: number });
  });
  return (await Promise.allSettled(tasks)).map((result) => ({ result }));
}
