/** `kv tenants`: shows what each tenant uses, and moves, exports or deletes one. */
import type { KVStoreClient, ShardsResponse } from "@kvcluster/client";
import { formatBytes, sumTenants } from "@kvcluster/client/health";
import { deleteTenant, shardsFor, TenantScope } from "@kvcluster/client/tasks";
import { countOf } from "../backup/display.ts";
import { toItem } from "../commands/data.ts";
import { atEachShard } from "../commands/shard-choice.ts";
import { awaitMove } from "../commands/shards.ts";
import { NotFoundError, UsageError } from "../exit-codes.ts";
import { Progress } from "../output/progress.ts";
import { type Session, show } from "../session.ts";
import { assertNamed, parseShard } from "../settings.ts";
import { write } from "../streams.ts";

interface TenantFlags {
  readonly yes?: boolean;
  readonly unlisted?: boolean;
  readonly includeLeased?: boolean;
}

const DEFINITION = "A tenant is a namespace, or the only prefix of a user or a policy that writes";

function printable(text: string): string {
  return show(Buffer.from(text));
}

export async function list(session: Session): Promise<void> {
  const results = await atEachShard(session, ({ admin }, shard) => admin.tenants(shard));
  const reports = results.flatMap(({ result }) => ("value" in result ? [result.value] : []));
  const [failure] = results.flatMap(({ result }) => ("reason" in result ? [result.reason] : []));
  const tenants = sumTenants(reports);
  const rows = tenants.map(({ name, prefix, usage }) => {
    if (usage === null) return [printable(name), printable(prefix), "-", "-", "-", "-", "-"];
    const { keys, bytes, requests, watches, rejections } = usage;
    const cells = [keys, formatBytes(bytes), requests, watches, rejections].map(String);
    return [printable(name), printable(prefix), ...cells];
  });
  const head = ["NAME", "PREFIX", "KEYS", "SIZE", "REQUESTS", "WATCHES", "REJECTED"];
  if (session.wantsDocuments) for (const one of tenants) await session.printDocument(one);
  else if (rows.length > 0) await session.printTable([head, ...rows]);
  else if (failure === undefined) await session.note(`no tenants yet. ${DEFINITION}`);
  for (const { name, why } of reports.flatMap(({ silent }) => silent)) {
    await session.note(`${name} isn't included: ${why}`);
  }
  if (failure !== undefined) throw failure;
}

/**
 * Finds a tenant by its name or its prefix.
 * @throws NotFoundError
 */
async function find(
  { admin }: KVStoreClient,
  name: string,
  { unlisted = false }: TenantFlags = {},
): Promise<TenantScope> {
  assertNamed("the tenant", name);
  const { tenants } = await admin.tenants({ shard: 0 });
  const fallback = unlisted ? { name, prefix: name, users: [], policies: [] } : undefined;
  const tenant =
    tenants.find((one) => one.prefix === name || (!unlisted && one.name === name)) ?? fallback;
  if (tenant !== undefined) return new TenantScope(tenant, tenants);
  throw new NotFoundError(`no such tenant: ${name}; see kv tenants. ${DEFINITION}`);
}

async function noteNested(session: Session, { nested }: TenantScope, verb: string): Promise<void> {
  if (nested.length === 0) return;
  const names = nested.map(({ name }) => printable(name)).join(", ");
  await session.note(`the keys of these nested tenants ${verb}: ${names}`);
}

/** Picks the tenant's own shard, or else the smallest one that can be dedicated to it. */
function chooseShard(shards: ShardsResponse, prefix: string): number {
  const [shard] = shardsFor(shards, prefix);
  if (shard !== undefined) return shard;
  throw new UsageError("no shard is free for the tenant: add one, as in docs/sharding.md");
}

export async function move(session: Session, [name = "", given]: readonly string[]): Promise<void> {
  const wanted = given === undefined ? null : parseShard(given);
  const goal = await session.withClient(async (client) => {
    const scope = await find(client, name);
    const { prefix } = scope.tenant;
    await noteNested(session, scope, "move too");
    const shard = wanted ?? chooseShard(await client.admin.shards(), prefix);
    return { prefix, shard, dedicated: shard > 0 };
  });
  await awaitMove(session, goal);
  const rest = goal.dedicated ? "; other keys leave that shard in the background" : "";
  await session.print(goal, `${printable(name)} is on shard ${goal.shard}${rest}`);
}

export async function exportKeys(
  session: Session,
  [name = ""]: readonly string[],
  { includeLeased = false }: TenantFlags,
): Promise<void> {
  const progress = new Progress(session, "exported");
  let leased = 0;
  await session.withClient(async (client) => {
    const scope = await find(client, name);
    await noteNested(session, scope, "are left out");
    const prefixBytes = Buffer.byteLength(scope.tenant.prefix);
    let at: { readonly revision?: number } = {};
    for (const range of scope.ranges) {
      for await (const { entries, revision } of client.pages({ ...range, ...at })) {
        at = { revision: at.revision ?? revision };
        const wanted = entries.filter(({ lease }) => lease === null || includeLeased);
        leased += entries.length - wanted.length;
        const items = wanted.map(({ key, value }) => ({ key: key.subarray(prefixBytes), value }));
        if (items[0]?.key.length === 0) {
          items.shift();
          await session.note("left out the key that equals the prefix: it has no relative name");
        }
        const lines = items.map((item) => `${JSON.stringify(toItem(item))}\n`);
        await write(session.streams.stdout, lines.join(""));
        await progress.add(items.length, null);
      }
    }
  });
  await progress.end();
  if (leased > 0) await session.note(`keys with a lease left out: ${leased}; see --include-leased`);
}

export async function remove(
  session: Session,
  [name = ""]: readonly string[],
  flags: TenantFlags,
): Promise<void> {
  const scope = await session.withClient((client) => find(client, name, flags));
  const { prefix, users, policies } = scope.tenant;
  const quoted = JSON.stringify(prefix);
  await noteNested(session, scope, "are kept");
  if (policies.length > 0) {
    const names = policies.map(printable).join(", ");
    await session.note(`these policies still grant access until you remove them: ${names}`);
  }
  if (flags.yes !== true) {
    const own = users.length === 0 ? "" : `, and the users ${users.map(printable).join(", ")},`;
    const what = `all keys and leases under ${printable(quoted)}${own}`;
    await session.requireConfirmation(`Delete ${what} of ${session.clusterName}?`);
  }
  await session.note(`if this is interrupted, run: kv tenants delete --unlisted ${quoted}`);
  const progress = new Progress(session, "deleted");
  const deleted = await session.withClient((client) =>
    deleteTenant(client, scope, (keys) => progress.add(keys, null)),
  );
  await progress.clear();
  const counts = `${countOf(deleted.users, "user")}, ${countOf(deleted.keys, "key")}`;
  await session.print(deleted, `deleted ${counts} and ${countOf(deleted.leases, "lease")}`);
  if (flags.unlisted === true && deleted.keys === 0) {
    await session.note(`found no keys to delete under ${printable(quoted)}: check its slashes`);
  }
}
