/** Historic bugs of leases: who may renew them, and who may end them. */
import { byUnit, type Mutant } from "./mutant.test-kit.ts";

const LESSOR = "replica/leases/lessor.ts";
const byLessor = byUnit(
  "node/src/replica/leases/lessor.test.ts",
  "a renewal succeeds only after the leader has confirmed its leadership",
);

export const leaseBugs: readonly Mutant[] = [
  {
    bug: "a leader that was deposed ends leases that were renewed at the next one",
    seenIn: "etcd #15247",
    edits: [
      {
        file: "kv/apply/lease.ts",
        find: "(command.term === term &&",
        replace: "(command.term <= term &&",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: ["node/src/mvcc/write/leases.test.ts"],
      test: "a lease expiry is ignored if it's committed in a later term than it was decided",
    },
  },
  {
    bug: "a lease ends because an earlier one with its ID has expired",
    seenIn: "leases that are known by their ID alone",
    edits: [
      { file: "kv/apply/lease.ts", find: " && command.grantedAt === grantedAt", replace: "" },
    ],
    caughtBy: {
      suite: "storage",
      files: ["node/src/mvcc/write/leases.test.ts"],
      test: "a delayed expiry command for a revoked lease doesn't end a newer lease that has the same ID",
    },
  },
  {
    bug: "a leader that was stopped renews leases as if it still led",
    seenIn: "etcd #15247",
    edits: [{ file: LESSOR, find: "    await this.#options.confirm(witness);\n", replace: "" }],
    caughtBy: byLessor,
  },
  {
    bug: "a revoked lease is renewed",
    seenIn: "etcd PR 20615",
    edits: [
      {
        file: LESSOR,
        find: "else timers.end(change.lease);",
        replace: "",
      },
    ],
    caughtBy: byLessor,
  },
];
