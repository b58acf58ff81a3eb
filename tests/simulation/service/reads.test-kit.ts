/** The clients' gets and ranges, and the checks of every key that a client receives. */
import { fromBound, type KvRecord, toBound } from "../../../node/src/kv/index.ts";
import type { Consistency, KeyOfRange } from "../../../node/src/service/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import { checkReadAudited } from "./audit.test-kit.ts";
import type { Call, CallOptions, Calls, Client } from "./calls.test-kit.ts";
import { PROPERTIES } from "./scenario.test-kit.ts";
import { KEYS, LOCKS, rangeOf, type User } from "./users.test-kit.ts";
import { writeOfValue } from "./values.test-kit.ts";

export type KeyRecord = readonly [key: string, record: KvRecord];

export function toKeyRecord({ key, metadata, value }: KeyOfRange): KeyRecord {
  const { createRevision, modRevision, version, lease } = metadata;
  return [toBound(key), { createRevision, modRevision, version, lease, value: value() }];
}

export function describeRecords(records: Iterable<KeyRecord>): string {
  return Array.from(
    records,
    ([key, { createRevision, modRevision, version, lease, value }]) =>
      `${key}@${modRevision} (${[createRevision, version, lease, writeOfValue(value), value.length]})`,
  ).join("; ");
}

/** Returns the keys that a user may use, in a random order. */
export function drawKeys(random: Random, user: User): readonly [string, string, string] {
  return random.shuffle(KEYS.filter((key) => key.startsWith(user.granted))) as [
    string,
    string,
    string,
  ];
}

export function drawPrefix(random: Random, user: User): string {
  return user.granted || random.pick(["", "", "a/", "b/", "q/"]);
}

/** Returns the integers from `first` to `last`. */
export function revisionsBetween(first: number, last: number): readonly number[] {
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}

/** Checks that a client may receive a key, and that the audit log knows of it. */
export function checkReceived(call: Call, key: string, record?: KvRecord): void {
  const { namespace, granted } = call.user;
  const isOwnName = key.startsWith(granted) && (KEYS.includes(key) || key.startsWith(LOCKS));
  const isOwnValue = writeOfValue(record?.value)?.startsWith(namespace) ?? true;
  assertProperty(isOwnName && isOwnValue, PROPERTIES.isolation, () => `${call} got ${key}`);
  checkReadAudited(call, key);
}

interface Page {
  readonly prefix: string;
  readonly revision: number;
  readonly records: readonly KeyRecord[];
  readonly more?: boolean;
}

/** Checks that a client has received the state of a prefix at a revision. */
export function checkPage(
  { world }: Calls,
  call: Call,
  { prefix, revision, records, more = false }: Page,
): void {
  for (const [key, record] of records) checkReceived(call, key, record);
  world.atEnd(() => {
    const all = [...world.commits.stateAt(revision, call.user, prefix)];
    const [found, expected] = [records, all.slice(0, records.length)].map(describeRecords);
    const isRight = found === expected && more === records.length < all.length;
    assertProperty(
      isRight && revision <= call.ceiling,
      PROPERTIES.linearizable,
      () => `${call} got [${found}] for "${prefix}" at ${revision}, not [${describeRecords(all)}]`,
    );
  });
}

function drawRead({ world: { random }, floor }: Calls, kind: string): Consistency & CallOptions {
  const read = {
    name: kind,
    access: "read",
    errors: ["REVISION_COMPACTED"],
    revision: null,
    stale: null,
  } as const;
  if (random.chance(0.7)) return read;
  return random.chance(0.5)
    ? { ...read, name: `stale ${kind}`, isStale: true, stale: { maxAgeMs: null } }
    : { ...read, name: `past ${kind}`, revision: Math.max(1, floor - random.integer(0, 20)) };
}

function checkRead(
  calls: Calls,
  call: Call,
  { asked, ...page }: Page & { readonly asked: Consistency },
): void {
  const isLatest = asked.revision === null && asked.stale === null;
  assertProperty(
    !isLatest || page.revision >= call.floor,
    PROPERTIES.linearizable,
    () => `${call} read at ${page.revision}`,
  );
  checkPage(calls, call, { ...page, revision: asked.revision ?? page.revision });
  calls.saw(page.revision);
}

export async function get(calls: Calls, client: Client): Promise<void> {
  const [prefix] = drawKeys(calls.world.random, client.user);
  const [key, asked] = [fromBound(prefix), drawRead(calls, "get")];
  const { call, result } = await calls.send(client, asked, ({ keys }, context) =>
    keys.get(context, { ...asked, key }),
  );
  if (result === null) return;
  const records = result.found === null ? [] : [toKeyRecord({ ...result.found, key })];
  checkRead(calls, call, { asked, prefix, records, revision: result.revision });
}

/** Reads one page, as the HTTP API does. */
export async function list(calls: Calls, client: Client): Promise<void> {
  const { random } = calls.world;
  const [prefix, asked] = [drawPrefix(random, client.user), drawRead(calls, "list")];
  const page = { limit: random.pick([2, null]), keysOnly: false, counts: false, delimiter: null };
  const request = { ...asked, ...page, ...rangeOf(prefix), from: fromBound(prefix) };
  const { call, result } = await calls.send(client, asked, ({ keys }, context) =>
    keys.range(context, request, async ({ rows, revision, more }) => ({
      records: rows.map(toKeyRecord),
      revision,
      more,
    })),
  );
  if (result !== null) checkRead(calls, call, { asked, prefix, ...result });
}

/** Reads a whole range, as etcd's API does. */
export async function select(calls: Calls, client: Client): Promise<void> {
  const { random } = calls.world;
  const [prefix, asked] = [drawPrefix(random, client.user), drawRead(calls, "select")];
  const order = random.chance(0.3) && ({ target: "key", isDescending: true } as const);
  const query = { range: rangeOf(prefix), limit: null, keysOnly: false, ...(order && { order }) };
  const { call, result } = await calls.send(client, asked, async ({ keys }, context) => {
    const selection = await keys.select(context, query, asked);
    const records = (await Array.fromAsync(selection.read((rows) => rows.map(toKeyRecord)))).flat();
    return { records: order ? records.reverse() : records, revision: await selection.revision() };
  });
  if (result !== null) checkRead(calls, call, { asked, prefix, ...result });
}
