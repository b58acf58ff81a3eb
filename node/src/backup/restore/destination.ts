/** Connects a node's archiver to its bucket, keys and schedule. Loaded only with `backup.url`. */
import { createHash } from "node:crypto";
import { Encrypter } from "age-encryption";
import { Cron } from "croner";
import {
  ArchiveError,
  type Destination,
  type ObjectStore,
  type RecoverableKey,
} from "../../archive/index.ts";
import type { Config } from "../../config/index.ts";
import { type Encryption, type KeyRing, KmsPlugin, wrapKey } from "../../crypto/index.ts";
import { openStore } from "../stores/open-store.ts";
import { assertPresent } from "../stores/store-url.ts";
import { fingerprintOf, hasKey, keyMissing, openObject, sealObject } from "./object-cipher.ts";

const DAY_MS = 86_400_000;

export interface RequestCount {
  readonly call: keyof ObjectStore;
  readonly outcome: "ok" | "error";
  readonly count: number;
}

export interface CountedDestination extends Destination {
  requests(): readonly RequestCount[];
}

/**
 * Parses a five-field cron schedule. A daily one fires once even when daylight saving changes.
 * @throws Error if the schedule or the time zone is invalid
 */
export function parseSchedule(schedule: string, timezone: string): Destination["nextFullMs"] {
  // `sloppyRanges` allows steps such as 0/6, which the CRD and CronJobs accept.
  const cron = new Cron(schedule, { timezone, mode: "5-part", sloppyRanges: true });
  const next = (timeMs: number): number | null => {
    let run = cron.nextRun(new Date(timeMs));
    // Skip scheduled times in the past, which occur when daylight saving ends and an hour repeats.
    while (run !== null && run.getTime() <= timeMs) run = cron.nextRun(run);
    return run?.getTime() ?? null;
  };
  next(Date.now());
  return next;
}

function checked<T>(setting: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new ArchiveError("BACKUP_SETTING_INVALID", `backup.${setting}: ${reason}`, { cause });
  }
}

function encrypterFor(recipients: readonly string[]): Encrypter {
  const encrypter = new Encrypter();
  for (const recipient of recipients)
    checked("recoveryKeys", () => encrypter.addRecipient(recipient));
  return encrypter;
}

function openArchive({ url, recoveryKeys }: Config["backup"]): ObjectStore {
  encrypterFor(recoveryKeys);
  checked("url", () => assertPresent(url));
  return openStore(url);
}

/** A typo in the schedule must not stop the backups. */
function readSchedule({
  fullSchedule,
  timeZone,
}: Config["backup"]): Pick<Destination, "nextFullMs" | "scheduleProblem"> {
  try {
    return { nextFullMs: parseSchedule(fullSchedule, timeZone) };
  } catch (error) {
    const message = `backup.fullSchedule or timeZone is invalid, so it's daily: ${error}`;
    const scheduleProblem = { code: "BACKUP_SETTING_INVALID", message };
    return { nextFullMs: (timeMs) => timeMs + DAY_MS, scheduleProblem };
  }
}

/** Opens the archive lazily, so that a wrong setting fails its requests and not the node. */
export function openDestination(config: Config, encryption: Encryption): CountedDestination {
  let store: ObjectStore | undefined;
  return {
    ...countRequests(() => {
      store ??= openArchive(config.backup);
      return store;
    }),
    ...readSchedule(config.backup),
    recoverableKeys: () => recoverableKeys(config, encryption.ring),
    cipher: {
      seal: (path, plain) =>
        sealObject({ ring: encryption.ring, keyId: encryption.sealingKeyId }, path, plain),
      open: (path, sealed) =>
        openObject(
          async (key) => {
            const { ring } = encryption;
            if (hasKey(ring, key)) return ring;
            throw keyMissing(key, `this node can't authenticate ${path}`);
          },
          path,
          sealed,
        ),
    },
  };
}

function countRequests(inner: () => ObjectStore): Pick<CountedDestination, "store" | "requests"> {
  const counts = (["put", "get", "list", "delete"] as const).flatMap((call) =>
    (["ok", "error"] as const).map((outcome) => ({ call, outcome, count: 0 })),
  );
  const counted = async <T>(call: keyof ObjectStore, send: () => Promise<T>): Promise<T> => {
    let outcome = "error";
    try {
      const result = await send();
      outcome = "ok";
      return result;
    } finally {
      for (const one of counts) if (one.call === call && one.outcome === outcome) one.count += 1;
    }
  };
  const store: ObjectStore = {
    put: (path, bytes) => counted("put", () => inner().put(path, bytes)),
    get: (path) => counted("get", () => inner().get(path)),
    list: (path) => counted("list", () => inner().list(path)),
    delete: (path) => counted("delete", () => inner().delete(path)),
  };
  return { store, requests: () => counts };
}

/** Returns each key as a one-key ring file, encrypted with `age` or wrapped by the KMS. */
function recoverableKeys({ backup, keyService }: Config, ring: KeyRing): readonly RecoverableKey[] {
  const recipients = [
    ...new Set(backup.recoveryKeys.map((one) => ring.replacedRecoveryKeys?.get(one) ?? one)),
  ];
  const digest = createHash("sha256").update(recipients.toSorted().join()).digest("hex");
  return [...ring.keys].flatMap(([keyId, key]) => {
    const file = (encoded: string): string =>
      JSON.stringify({ version: 1, id: ring.id, active: keyId, keys: { [keyId]: encoded } });
    const wrap = async (): Promise<Uint8Array> =>
      Buffer.from(
        file(
          await wrapKey(new KmsPlugin(keyService.socket), { ringId: ring.id, keyId }, key.export()),
        ),
      );
    const name = `${keyId}.${fingerprintOf(ring, keyId)}`;
    const sealed = {
      name: `${name}.${digest.slice(0, 16)}.age`,
      encrypt: async () =>
        await encrypterFor(recipients).encrypt(file(key.export().toString("base64"))),
    };
    return [
      ...(recipients.length === 0 ? [] : [sealed]),
      ...(keyService.socket === "" ? [] : [{ name: `${name}.kms`, encrypt: wrap }]),
    ];
  });
}
