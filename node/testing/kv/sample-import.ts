/** Sample commands of a complete etcd import, which ends at revision 30 with keys "a" and "c". */
import {
  type ImportCommand,
  type ImportedChange,
  type ImportStep,
  toRevision,
} from "../../src/kv/index.ts";

/** The lease of the key `a` in the sample import. */
export const SAMPLE_LEASE = {
  lease: 0xffffffffffffffffn,
  ttlMs: 60_000,
  remainingMs: 2_000,
} as const;

function change(
  key: string,
  [created, modified, version]: [number, number, number],
): ImportedChange {
  return {
    key: Buffer.from(key),
    modRevision: toRevision(modified),
    createRevision: toRevision(created),
    version,
    lease: key === "a" ? SAMPLE_LEASE.lease : 0n,
    value: Buffer.from(version === 0 ? "" : key),
  };
}

const steps: readonly ImportStep[] = [
  { type: "begin", source: "etcd" },
  { type: "rebase", revision: toRevision(20) },
  { type: "load", changes: [change("a", [3, 20, 7]), change("b", [5, 5, 1])] },
  {
    type: "replay",
    revision: toRevision(22),
    changes: [change("a", [3, 20, 7]), change("a", [3, 22, 8])],
  },
  {
    type: "replay",
    revision: toRevision(30),
    changes: [change("b", [0, 22, 0]), change("c", [23, 23, 1])],
  },
  { type: "leases", leases: [SAMPLE_LEASE] },
  { type: "finish" },
];

export const SAMPLE_IMPORT: readonly ImportCommand[] = steps.map((step, at) => ({
  type: "import",
  run: "run",
  sequence: at + 1,
  step,
}));
