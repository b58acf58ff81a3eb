/**
 * Converts a stopped node's log into the requests of etcd's robustness tests (`model.EtcdRequest`),
 * whose validators compare them with what clients observed.
 */
import assert from "node:assert/strict";
import { loadKeyRing, ValueCipher } from "../../node/src/crypto/index.ts";
import { type Command, decodeCommand, type KvRecord } from "../../node/src/kv/index.ts";
import { StateMachine } from "../../node/src/mvcc/state-machine.ts";
import type { Entry } from "../../node/src/raft/index.ts";
import { entriesIn } from "../../node/src/storage/log/entry-block.ts";
import { MemoryEngine } from "../../node/testing/mvcc/memory-engine.ts";
import { readerOf } from "../../node/testing/mvcc/state.ts";
import type { TestNode } from "../integration/harness/node.test-kit.ts";
import { openLog } from "../integration/harness/stopped-log.test-kit.ts";
import { Model } from "../simulation/checks/model.test-kit.ts";

/** etcd's robustness model stores values longer than this as hashes. */
const VALUE_LENGTH_MAX = 19;

function readLog({ dataDir }: TestNode): readonly Entry[] {
  const log = openLog(dataDir);
  assert.equal(log.baseIndex, 0, "the log has been trimmed");
  const entries = [...entriesIn(log.read(1, log.lastIndex, Number.POSITIVE_INFINITY))];
  log.close();
  return entries;
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key).toString("utf8");
}

class Translator {
  readonly #cipher: ValueCipher;
  readonly #model = new Model();

  constructor(keyRing: string) {
    this.#cipher = new ValueCipher(loadKeyRing(keyRing).ring);
  }

  /** Converts a log entry to etcd's model. Returns null if it has no effect visible to clients. */
  translate(entry: Entry): object | null {
    const { header, command } = decodeCommand(entry.data);
    const { revision } = this.#model;
    const { type } = this.#model.apply(command, entry, header.timestampMs);
    if (type === "failed" || type === "repeated") return null;
    const applied = command.type === "idempotent" ? command.command : command;
    switch (applied.type) {
      case "put":
      case "delete":
      case "batch":
      case "transaction":
        return this.#model.revision === revision
          ? null
          : toTransaction(this.#model.latestChanges, this.#cipher);
      case "grantLease":
        return { Type: "leaseGrant", LeaseGrant: { LeaseID: Number(applied.lease) } };
      case "revokeLease":
        return { Type: "leaseRevoke", LeaseRevoke: { LeaseID: Number(applied.lease) } };
      case "compact":
        return { Type: "compact", Compact: { Revision: applied.revision } };
      default:
        assert.equal(this.#model.revision, revision, `${applied.type} has no translation`);
        return null;
    }
  }
}

function toTransaction(changes: Model["latestChanges"], cipher: ValueCipher): object {
  const toPut = (key: Uint8Array, { value, lease }: KvRecord): object => {
    const text = nameOf(cipher.open(key, value));
    assert.ok(text.length <= VALUE_LENGTH_MAX, `the value ${text} is too long`);
    return { Key: nameOf(key), Value: { Value: text }, LeaseID: Number(lease) };
  };
  const success = changes.map(({ key, record }) =>
    record === undefined
      ? { Type: "delete-operation", Delete: { Key: nameOf(key) } }
      : { Type: "put-operation", Put: toPut(key, record) },
  );
  return { Type: "txn", Txn: { OperationsOnSuccess: success } };
}

/**
 * Returns a node's commands in order.
 * @param node must be stopped, with everything applied
 */
export function readAppliedCommands(node: TestNode): readonly object[] {
  const translator = new Translator(node.keyRing);
  return readLog(node).flatMap((entry) => {
    if (entry.type !== "command") return [];
    return translator.translate(entry) ?? [];
  });
}

function leaseEndedBy(command: Command): bigint | null {
  const step = command.type === "shard" ? command.step : command;
  return step.type === "revokeLease" || step.type === "revoke" || step.type === "endGuest"
    ? step.lease
    : null;
}

function unwrap(command: Command): Command {
  const isWrapper = command.type === "stamped" || command.type === "idempotent";
  return isWrapper ? unwrap(command.command) : command;
}

/** A change of one key. Those of one revision may be on several shards. */
interface Change {
  readonly key: Uint8Array;
  readonly record: KvRecord | undefined;
  readonly revision: number;
  readonly sub: number;
  /** The lease whose end has deleted the key, or null. */
  readonly endedLease: bigint | null;
}

/** The reference model has no shards, so this replays a shard's log on the real state machine. */
function replayShard(node: TestNode): { grants: readonly bigint[]; changes: readonly Change[] } {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  const grants: bigint[] = [];
  const changes: Change[] = [];
  for (const entry of readLog(node)) {
    const before = state.summary.revision;
    state.apply([entry], 0);
    if (entry.type !== "command") continue;
    const command = unwrap(decodeCommand(entry.data).command);
    if (command.type === "grantLease") grants.push(command.lease);
    const { revision } = state.summary;
    if (revision === before) continue;
    const reader = readerOf(engine);
    const result = reader.events({ revision, sub: 0 }, 2 ** 20);
    assert.ok(result.type === "events");
    for (const { key, sub } of result.events) {
      const read = reader.getAt(key, revision);
      const record = read.type === "found" ? read.record : undefined;
      changes.push({ key, record, revision, sub, endedLease: leaseEndedBy(command) });
    }
  }
  return { grants, changes };
}

/** Merges the logs of one node of each shard. `revisions` are those that changed a key. */
export function readShardedCommands(nodes: readonly TestNode[]): {
  readonly applied: readonly object[];
  readonly revisions: readonly number[];
} {
  const cipher = new ValueCipher(loadKeyRing(nodes[0]?.keyRing ?? assert.fail()).ring);
  const shards = nodes.map(replayShard);
  // A lease grant has no revision, so put it before all writes that may use it.
  const grants = shards
    .flatMap((shard) => shard.grants)
    .map((lease) => ({ Type: "leaseGrant", LeaseGrant: { LeaseID: Number(lease) } }));
  const changes = shards.flatMap((shard) => shard.changes);
  changes.sort((one, other) => one.revision - other.revision || one.sub - other.sub);
  const byRevision = Map.groupBy(changes, ({ revision }) => revision);
  const writes = Array.from(byRevision.values(), (group) => {
    const lease = group[0]?.endedLease ?? null;
    if (lease === null) return toTransaction(group, cipher);
    return { Type: "leaseRevoke", LeaseRevoke: { LeaseID: Number(lease) } };
  });
  return { applied: [...grants, ...writes], revisions: [...byRevision.keys()] };
}
