/** Rotations of the encryption key in the model test, with values that only look encrypted. */
import { type Command, FEATURE_VERSION, type PutOperation, toLogged } from "../../src/kv/index.ts";
import type { Draw } from "../kv/random-command.ts";
import type { ReferenceState } from "./reference-state.ts";

/** The key IDs differ in length, so that re-encryption makes values both shorter and longer. */
const KEY_IDS = ["k", "key-2", `key-${"3".repeat(40)}`];

function headerOf(id: string): Buffer {
  return Buffer.from(`\x01${String.fromCharCode(id.length)}${id}`);
}

export function isSealedWith(id: string, value: Uint8Array): boolean {
  return headerOf(id).equals(value.subarray(0, headerOf(id).length));
}

export function sealWith(id: string, value: Uint8Array): Uint8Array {
  return Uint8Array.from([...headerOf(id), ...value]);
}

/** Encrypts a command's values as a proposing node would, occasionally with an outdated key. */
export function sealChange(draw: Draw, command: Command, id: string | null): Command {
  if (id === null || draw(20) === 0) return command;
  const seal = <T extends Pick<PutOperation, "value">>(put: T): T => ({
    ...put,
    value: sealWith(id, put.value),
  });
  switch (command.type) {
    case "put":
      return seal(command);
    case "batch": {
      const operations = command.operations.map((one) => (one.type === "put" ? seal(one) : one));
      return { ...command, operations };
    }
    case "transaction":
      return {
        ...command,
        ...toLogged(command, {
          comparison: (one) => one,
          range: (read) => ({ type: "range", ...read }),
          put: seal,
        }),
      };
    case "idempotent": {
      const inner = sealChange(() => 1, command.command, id);
      return { ...command, command: inner as typeof command.command };
    }
    default:
      return command;
  }
}

/** Returns the next step of the running key rotation, or the first step of a new one. */
export function drawRotation(draw: Draw, model: ReferenceState): Command {
  const { reencryption, sealingKey } = model;
  if (reencryption === null || reencryption.next === null || sealingKey === null) {
    if (draw(3) > 0) return { type: "beginReencryption" };
    const id = KEY_IDS[draw(KEY_IDS.length)] ?? "k";
    const settings = { featureVersion: FEATURE_VERSION, sealingKey: { id, fingerprint: id } };
    const { configurationIndex } = model;
    return { type: "changeSettings", settings, configurationIndex };
  }
  const { startedAt, next: from } = reencryption;
  const keys = [...model.keys.keys()].filter((key) => key >= from).toSorted();
  const passed = keys.slice(0, draw(8));
  const values = passed.flatMap((name) => {
    const record = model.keys.get(name);
    if (record === undefined || isSealedWith(sealingKey, record.value)) return [];
    const value = sealWith(sealingKey, record.value);
    return [{ key: Buffer.from(name, "latin1"), modRevision: record.modRevision, value }];
  });
  const next = keys[passed.length];
  return {
    type: "reencrypt",
    startedAt,
    from: Buffer.from(from, "latin1"),
    next: next === undefined ? null : Buffer.from(next, "latin1"),
    keys: passed.length,
    values,
  };
}
