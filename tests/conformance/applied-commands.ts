/**
 * What the log of a stopped node has made of its store, in the words of etcd's robustness tests
 * (`model.EtcdRequest`): their judges compare it with what clients have seen.
 */
import assert from "node:assert/strict";
import { loadKeyRing, ValueCipher } from "../../node/src/crypto/index.ts";
import { decodeCommand, type KvRecord } from "../../node/src/kv/index.ts";
import type { Entry } from "../../node/src/raft/index.ts";
import { readMember } from "../../node/src/storage/data-dir/member-files.ts";
import { realFiles } from "../../node/src/storage/files.ts";
import { entriesIn } from "../../node/src/storage/log/entry-block.ts";
import { SegmentedLog } from "../../node/src/storage/log/log.ts";
import type { TestNode } from "../integration/harness/node.test-kit.ts";
import { Model } from "../simulation/checks/model.test-kit.ts";

/** The judges' own form keeps longer values as hashes. */
const VALUE_LENGTH_MAX = 19;

function readLog({ dataDir }: TestNode): readonly Entry[] {
  const member = `${dataDir}/member`;
  const log = SegmentedLog.open(realFiles, `${member}/log`, {
    clusterId: readMember(realFiles, member).identity.clusterId,
    segmentBytes: 2 ** 26,
    zeroFillBytes: 2 ** 20,
    tailBytesMax: 0,
    random: Math.random,
    onNotice: () => undefined,
  });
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

  /** null: it has changed nothing that a client can see. */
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
        return this.#model.revision === revision ? null : this.#transaction();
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

  /** The changes of the latest revision. */
  #transaction(): object {
    const success = this.#model.latestChanges.map(({ key, record }) =>
      record === undefined
        ? { Type: "delete-operation", Delete: { Key: nameOf(key) } }
        : { Type: "put-operation", Put: this.#put(key, record) },
    );
    return { Type: "txn", Txn: { OperationsOnSuccess: success } };
  }

  #put(key: Uint8Array, { value, lease }: KvRecord): object {
    const text = nameOf(this.#cipher.open(key, value));
    assert.ok(text.length <= VALUE_LENGTH_MAX, `the value ${text} is too long`);
    return { Key: nameOf(key), Value: { Value: text }, LeaseID: Number(lease) };
  }
}

/** In order. @param node has stopped, and had applied everything */
export function readAppliedCommands(node: TestNode): readonly object[] {
  const translator = new Translator(node.keyRing);
  return readLog(node).flatMap((entry) => {
    if (entry.type !== "command") return [];
    return translator.translate(entry) ?? [];
  });
}
