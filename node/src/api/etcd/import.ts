/** KVCluster's own Import service, which `kv copy-etcd` and `kv snapshot import-etcd` call. */
import type { KeyValue } from "@kvcluster/protocol/etcd";
import { Empty, ImportProgress, ImportRequest } from "@kvcluster/protocol/etcd-import";
import { type ImportedChange, type ImportStep, toRevision } from "../../kv/index.ts";
import { ApiError } from "../../service/index.ts";
import { type Call, contextOf, type Methods, unary } from "../rpc/index.ts";
import { fromInt64 } from "./keys.ts";

/** Largest revision or other number that an import accepts, leaving room for later writes. */
const NUMBER_MAX = 2n ** 52n;

function toNumber(value: bigint): number {
  if (value >= 0n && value <= NUMBER_MAX) return Number(value);
  throw new ApiError("IMPORT_INVALID", `${value} isn't between 0 and ${NUMBER_MAX}`);
}

function toChange(kv: KeyValue): ImportedChange {
  return {
    ...kv,
    modRevision: toRevision(toNumber(kv.modRevision)),
    createRevision: toRevision(toNumber(kv.createRevision)),
    version: toNumber(kv.version),
    lease: fromInt64(kv.lease),
  };
}

function toStep({ step }: ImportRequest): ImportStep {
  if (step === undefined) throw new ApiError("IMPORT_INVALID", "the request has no step");
  const { $case: type, value } = step;
  switch (type) {
    case "begin":
      return { type, source: value };
    case "rebase":
      return { type, revision: toRevision(toNumber(value)) };
    case "load":
      return { type, changes: value.kvs.map(toChange) };
    case "replay": {
      const revision = toRevision(toNumber(value.revision));
      return { type, revision, changes: value.kvs.map(toChange) };
    }
    case "leases": {
      const leases = value.leases.map(({ ID, TTL, remainingTTL }) => ({
        lease: fromInt64(ID),
        ttlMs: toNumber(TTL * 1000n),
        remainingMs: toNumber(remainingTTL * 1000n),
      }));
      return { type, leases };
    }
    case "finish":
      return { type };
  }
}

async function apply(request: ImportRequest, call: Call): Promise<object> {
  const { run, sequence } = request;
  await call.service.imports.apply(contextOf(call), {
    type: "import",
    run,
    sequence: toNumber(sequence),
    step: toStep(request),
  });
  return {};
}

async function progress(_: object, call: Call): Promise<ImportProgress> {
  const { revision, state } = await call.service.imports.progress(contextOf(call));
  return {
    storeRevision: BigInt(revision),
    source: state?.source ?? "",
    sequence: BigInt(state?.sequence ?? 0),
    isActive: state?.isActive ?? false,
    isLoading: state?.isLoading ?? false,
    revision: BigInt(state?.revision ?? revision),
    changes: state?.changes ?? 0,
  };
}

export const importMethods: Methods = {
  "/kvclusterpb.Import/Apply": unary([ImportRequest, Empty], apply, {
    kind: "admin",
    access: "admin",
    holds: "values",
    mutates: true,
  }),
  "/kvclusterpb.Import/Progress": unary([Empty, ImportProgress], progress, {
    kind: "admin",
    access: "admin",
    holds: "keys",
  }),
};
