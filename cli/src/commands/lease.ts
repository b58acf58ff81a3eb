/** `kv lease …`: leases, whose keys are deleted when they expire. */

import type { KVStoreClient } from "@kvcluster/client";
import { pause, TIMER_MS_MAX } from "@kvcluster/client/internal";
import type { Command } from "commander";
import { NotFoundError, UsageError } from "../exit-codes.ts";
import { actionOf, jsonBytes, type Session, show } from "../session.ts";
import { parseLeaseId, parseMs } from "../settings.ts";
import type { CliStreams } from "../streams.ts";
import { withStops } from "./lock.ts";

interface TtlFlags {
  readonly ttl: string;
}

interface KeepAliveFlags {
  readonly ttl?: string;
  readonly once?: boolean;
}

const RENEWALS_PER_TTL = 3;

async function grant(
  session: Session,
  _words: readonly string[],
  { ttl }: TtlFlags,
): Promise<void> {
  const ttlMs = parseMs(ttl, "--ttl");
  const lease = await session.withClient((client) => client.leases.grant({ ttlMs }));
  // Prints only the ID, so that scripts can use LEASE=$(kv lease grant …).
  await session.print(lease, lease.id);
}

/** Renews a lease until Ctrl-C. Then revokes it, but only if this command created it. */
async function keepAlive(
  session: Session,
  [given]: readonly string[],
  { ttl, once = false }: KeepAliveFlags,
): Promise<void> {
  if ((given === undefined) === (ttl === undefined)) {
    throw new UsageError("give either the ID of a lease, or --ttl to create one");
  }
  if (once && given === undefined) throw new UsageError("--once needs the ID of a lease");
  const ttlMs = ttl === undefined ? null : parseMs(ttl, "--ttl");
  await withStops(async ({ interrupt: { signal } }) => {
    await session.withClient(async (client) => {
      if (given !== undefined)
        return await renewUntil(session, client, { id: parseLeaseId(given), once, signal });
      await using lease = await client.lease({ ttlMs: ttlMs ?? 0, signal });
      await session.print({ id: lease.id, ttlMs: lease.ttlMs }, lease.id);
      const ended = AbortSignal.any([signal, lease.signal]);
      while (!ended.aborted) await pause(TIMER_MS_MAX, ended);
      if (!signal.aborted) lease.signal.throwIfAborted();
    });
  });
}

interface Renewals {
  readonly id: string;
  readonly once: boolean;
  readonly signal: AbortSignal;
}

async function renewUntil(
  session: Session,
  client: KVStoreClient,
  { id, once, signal }: Renewals,
): Promise<void> {
  let timeoutMs: number | null = null;
  while (!signal.aborted) {
    // Use the lease's remaining time as the timeout, so that renewals are retried until it expires.
    const options = timeoutMs === null ? { signal } : { signal, timeoutMs };
    const renewal = client.leases.renew(id, options);
    const { remainingMs } = await renewal.catch((error: unknown) => {
      if (signal.aborted) return { remainingMs: 0 };
      throw error;
    });
    if (signal.aborted) return;
    await session.print({ id, remainingMs }, `lease ${id} has ${remainingMs} ms`);
    if (once) return;
    const pauseMs = Math.min(remainingMs / RENEWALS_PER_TTL, TIMER_MS_MAX);
    await pause(pauseMs, signal);
    timeoutMs = Math.min(Math.max(1, Math.floor(remainingMs - pauseMs)), TIMER_MS_MAX);
  }
}

async function revoke(session: Session, [id = ""]: readonly string[]): Promise<void> {
  const response = await session.withClient((client) => client.leases.revoke(parseLeaseId(id)));
  if (response === null) throw new NotFoundError(`no such lease: ${id}`);
  await session.print(
    response,
    `${response.deleted} keys deleted at revision ${response.revision}`,
  );
}

async function list(session: Session): Promise<void> {
  await session.withClient(async (client) => {
    for await (const lease of client.leases.list()) {
      await session.print(lease, `${lease.id}\t${lease.ttlMs} ms`);
    }
  });
}

async function showOne(session: Session, [id = ""]: readonly string[]): Promise<void> {
  const { keys, ...lease } = await session.withClient((client) =>
    client.leases.get(parseLeaseId(id)),
  );
  const document = { ...lease, keys: keys.map((key) => jsonBytes("key", key)) };
  const creator = lease.creator ? `, created by ${show(Buffer.from(lease.creator))}` : "";
  const text = `${lease.remainingMs} of ${lease.ttlMs} ms left, ${keys.length} keys${creator}`;
  await session.print(document, [text, ...keys.map(show)].join("\n"));
}

export function addLeaseCommands(program: Command, streams: CliStreams): void {
  const lease = program
    .command("lease")
    .description("manage leases, whose keys are deleted when they expire");
  lease
    .command("grant")
    .description("create a lease and print its ID, for kv put --lease")
    .requiredOption("--ttl <time>", "time to live, unless the lease is renewed")
    .action(actionOf(streams, grant));
  lease
    .command("keep-alive [id]")
    .description("renew a lease until Ctrl-C; --ttl creates one and revokes it on exit")
    .option("--ttl <time>", "create a lease with this time to live")
    .option("--once", "renew it once")
    .action(actionOf(streams, keepAlive));
  lease
    .command("revoke <id>")
    .description("revoke a lease and delete its keys")
    .action(actionOf(streams, revoke));
  lease
    .command("list")
    .description("list the leases whose keys you may read")
    .action(actionOf(streams, list));
  lease
    .command("show <id>")
    .description("show the remaining time of a lease, and its keys")
    .action(actionOf(streams, showOne));
}
