/** Computes how much of their limits clients use. Each member counts separately. Pure. */
import {
  type ClientLimitName,
  type ClusterSecurity,
  clientLimitNames,
  type LimitedClient,
} from "@kvcluster/protocol";

export interface Use {
  /** How much of a limit the client uses on its busiest member, or null if not yet known. */
  readonly used: number | null;
  readonly limit: number;
}

export interface ClientRow {
  readonly subject: string;
  readonly issuer: string;
  /** Whether a request of this client was rejected since the previous poll. */
  readonly isAtLimit: boolean;
  readonly rejected: number;
  /** The client's usage of each limit that applies to it. */
  readonly uses: ReadonlyMap<ClientLimitName, Use>;
}

/** One member's report about one client. */
interface Seen {
  readonly client: LimitedClient;
  /** The same client's report in the previous poll, or null if it had none. */
  readonly before: LimitedClient | null;
  readonly seconds: number;
}

function nameOf({ subject, issuer }: Pick<LimitedClient, "subject" | "issuer">): string {
  return JSON.stringify([subject, issuer]);
}

function listSeen(now: ClusterSecurity, before: ClusterSecurity | null): readonly Seen[] {
  return now.members.flatMap(({ name, time, clients }) => {
    const earlier = before?.members.find((one) => one.name === name);
    const known = new Map(earlier?.clients.map((client) => [nameOf(client), client]));
    const seconds = (Date.parse(time) - Date.parse(earlier?.time ?? time)) / 1_000;
    return clients.map((client) => ({
      client,
      before: known.get(nameOf(client)) ?? null,
      seconds,
    }));
  });
}

/** Returns a client's rate on one member. Null without a previous sample, or after a restart. */
function rateOf(
  { client, before, seconds }: Seen,
  field: "requestsServed" | "bytesServed",
): number | null {
  const more = before === null ? -1 : client[field] - before[field];
  return more < 0 || seconds <= 0 ? null : more / seconds;
}

const readers: Readonly<Record<ClientLimitName, (seen: Seen) => number | null>> = {
  requestsPerSecond: (seen) => rateOf(seen, "requestsServed"),
  bytesPerSecond: (seen) => rateOf(seen, "bytesServed"),
  requestsInFlight: ({ client }) => client.requests,
  watches: ({ client }) => client.watches,
  leases: ({ client }) => client.leases,
};

function usesOf(seen: readonly Seen[]): ClientRow["uses"] {
  const uses = new Map<ClientLimitName, Use>();
  for (const name of clientLimitNames) {
    const limits = seen.flatMap(({ client }) => client.limits[name] ?? []);
    const used = seen.flatMap((one) => readers[name](one) ?? []);
    if (limits.length === 0) continue;
    uses.set(name, {
      used: used.length === 0 ? null : Math.max(...used),
      limit: Math.min(...limits),
    });
  }
  return uses;
}

function toRow([first, ...others]: readonly Seen[]): readonly ClientRow[] {
  if (first === undefined) return [];
  const { subject, issuer } = first.client;
  const seen = [first, ...others];
  const isAtLimit = seen.some(({ client, before }) => {
    return before !== null && client.rejected > before.rejected;
  });
  const rejected = seen.reduce((sum, { client }) => sum + client.rejected, 0);
  return [{ subject, issuer, isAtLimit, rejected, uses: usesOf(seen) }];
}

/** Clients at a limit come first. The others are sorted by name, so that rows don't move. */
export function clientUsage(
  now: ClusterSecurity,
  before: ClusterSecurity | null,
): readonly ClientRow[] {
  const byClient = Map.groupBy(listSeen(now, before), ({ client }) => nameOf(client));
  return [...byClient.values()]
    .flatMap(toRow)
    .sort((a, b) => Number(b.isAtLimit) - Number(a.isAtLimit) || (nameOf(a) < nameOf(b) ? -1 : 1));
}
