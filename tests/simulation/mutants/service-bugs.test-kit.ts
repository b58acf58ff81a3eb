/** Bugs in the request path: at least one for each check of the service's simulation. */
import { PROPERTIES, type ServiceScenario } from "../service/scenario.test-kit.ts";
import type { BySimulation, Mutant } from "./mutant.test-kit.ts";

const ADMISSION = "service/admission/admission.ts";
const LEASES = "service/lease/leases.ts";
const LOCKS = "service/lease/locks.ts";
const PORT = "service/replica/client-port.ts";
const PROPOSER = "service/kv/proposer.ts";

function by(
  property: keyof typeof PROPERTIES,
  scenario: Partial<ServiceScenario> = {},
): BySimulation {
  return {
    suite: "simulation",
    isSharded: scenario.isSharded ?? false,
    properties: [PROPERTIES[property]],
    scenario: { isService: true, isAudited: true, safetyUs: 6_000_000, ...scenario },
    seedsMax: 60,
  };
}

export const serviceBugs: readonly Mutant[] = [
  {
    bug: "a range is read without a read barrier",
    seenIn: "Raft thesis §6.4",
    edits: [
      {
        file: "service/replica/catch-up.ts",
        find: "revision === null ? stale !== null :",
        replace: "revision === null ? true :",
      },
    ],
    caughtBy: by("linearizable"),
  },
  {
    bug: "a write that was sent reports a definite timeout",
    seenIn: "unknown outcomes, docs/api.md",
    edits: [
      {
        file: "service/api-error.ts",
        find: 'error.code === "OUTCOME_UNKNOWN" ? {',
        replace: "false ? {",
      },
    ],
    caughtBy: by("rejected", { isAudited: false }),
  },
  {
    bug: "a put ignores its idempotency key",
    seenIn: "Raft thesis §6.3",
    edits: [
      {
        file: PROPOSER,
        find: "    if (idempotency === undefined) {",
        replace: '    if (idempotency === undefined || command.type === "put") {',
      },
    ],
    caughtBy: by("once", { faults: [] }),
  },
  {
    bug: "a renewal doesn't extend its lease",
    seenIn: "a renewal's remaining time is a lower bound",
    edits: [
      {
        file: "replica/leases/timers.ts",
        find: "    timer.endsAtMs = this.#elapsedMs + timer.ttlMs;\n    return timer.ttlMs;",
        replace: "    return timer.ttlMs;",
      },
    ],
    caughtBy: by("leaseLasts"),
  },
  {
    bug: "a client may use a lease that has keys of others",
    seenIn: "leases, docs/security.md",
    edits: [
      {
        file: "kv/lease-rights.ts",
        find: 'if (keys === "outside") return NEEDS_ALL_KEYS;',
        replace: "",
      },
    ],
    caughtBy: by("leaseRights"),
  },
  {
    bug: "a waiter takes the lock when the waiter before it gives up",
    seenIn: "ZooKeeper's lock recipe",
    edits: [
      {
        file: LOCKS,
        find: 'only: "delete" }))\n          break;',
        replace: 'only: "delete" }))\n          return _.revision;',
      },
    ],
    caughtBy: by("oneHolder"),
  },
  {
    bug: "a lock's key is removed with the deadline of a client that has left",
    seenIn: "cleanup has its own deadline",
    edits: [
      {
        file: LOCKS,
        find: "deadline.detached(REMOVAL_MS_MAX)",
        replace: "deadline.restarted(REMOVAL_MS_MAX)",
      },
    ],
    caughtBy: by("lockKeys"),
  },
  {
    bug: "a watch skips the event after a full batch",
    seenIn: "etcd's watch guarantees",
    edits: [
      {
        file: "service/watch/stream.ts",
        find: "first += events.length;\n        const turn",
        replace: "first += events.length + 1;\n        const turn",
      },
    ],
    caughtBy: by("watch"),
  },
  {
    bug: "a quota ignores the writes in flight",
    seenIn: "quotas, docs/security.md",
    edits: [
      {
        file: "service/kv/quotas.ts",
        find: "plus(this.#usageOf(rule), minus(reserved, seen))",
        replace: "this.#usageOf(rule)",
      },
    ],
    caughtBy: by("quota"),
  },
  {
    bug: "a write's timeout starts again when it's proposed",
    seenIn: "release 0.1.0",
    edits: [
      {
        file: PORT,
        find: "this.#replica.propose(command, by)",
        replace: "this.#replica.propose(command, by.restarted())",
      },
    ],
    caughtBy: by("lateWrite", { leaveChance: 0, faults: [] }),
  },
  {
    bug: "a read's timeout starts again at each barrier",
    seenIn: "release 0.1.0",
    edits: [
      {
        file: PORT,
        find: "this.#replica.readBarrier(deadline)",
        replace: "this.#replica.readBarrier(deadline.restarted())",
      },
    ],
    caughtBy: by("deadline"),
  },
  {
    bug: "a call goes on after its client has left",
    seenIn: "release 0.1.0",
    edits: [
      {
        file: PORT,
        find: "this.#replica.readBarrier(deadline)",
        replace: "this.#replica.readBarrier(deadline.detached(deadline.leftMs))",
      },
    ],
    caughtBy: by("canceled"),
  },
  {
    bug: "a call that shares a barrier waits for it after its client has left",
    seenIn: "found by the simulation",
    edits: [
      {
        file: "replica/requests/shared-calls.ts",
        find: "if (deadline.isCanceled)",
        replace: "if (false)",
      },
    ],
    caughtBy: by("canceled", { isSharded: true, leaveChance: 0.5 }),
  },
  {
    bug: "the checks before a move ignore the request's deadline",
    seenIn: "found by the simulation",
    edits: [
      {
        file: "shards/admin.ts",
        find: "survey(topology, shard, deadline)",
        replace: "survey(topology, shard)",
      },
    ],
    caughtBy: by("deadline", { isSharded: true, leaveChance: 0 }),
  },
  {
    bug: "a client lists the leases of other namespaces",
    seenIn: "namespaces, docs/security.md",
    edits: [
      { file: LEASES, find: "one.id < end && isVisible(context, one)", replace: "one.id < end" },
    ],
    caughtBy: by("isolation"),
  },
  {
    bug: "a page shows its keys with their namespace",
    seenIn: "namespaces, docs/security.md",
    edits: [{ file: "service/kv/keys.ts", find: "namespace.fromRow(row)", replace: "row" }],
    caughtBy: by("isolation"),
  },
  {
    bug: "a user's removal is acknowledged before the other shards enforce it",
    seenIn: "docs/users.md",
    edits: [
      {
        file: "service/users/user-sync.ts",
        find: "shard !== topology.own",
        replace: "shard !== topology.own && (this.#copy?.version ?? 0) <= 1",
      },
    ],
    caughtBy: by("removed", { isSharded: true }),
  },
  {
    bug: "a write of unknown outcome is audited like a rejected one",
    seenIn: "every change is audited",
    edits: [
      { file: "service/audit.ts", find: 'if (extras.outcome !== "unknown")', replace: "if (true)" },
    ],
    caughtBy: by("auditedWrite"),
  },
  {
    bug: "the keys that a lease lists aren't audited",
    seenIn: "release 0.1.0",
    edits: [{ file: PORT, find: "recordKeys(keys, {", replace: "recordKeys([], {" }],
    caughtBy: by("auditedRead"),
  },
  {
    bug: "a timeout in a limiter is an internal error",
    seenIn: "expected errors have a code",
    edits: [
      {
        file: "service/limits/limiter.ts",
        find: 'new ApiError("DEADLINE_EXCEEDED", ',
        replace: "new Error(",
      },
    ],
    caughtBy: by("expected"),
  },
  {
    bug: "a write of unknown outcome never leaves its limiter",
    seenIn: "every reservation ends",
    edits: [
      {
        file: "service/limits/limiter.ts",
        find: "hold.onPassed(() => this.#release(client, size))",
        replace: "hold.onPassed(() => this.#release(client, size - 1))",
      },
    ],
    caughtBy: by("idle"),
  },
  {
    bug: "the list of a lease's keys leaks its memory",
    seenIn: "every reservation ends",
    edits: [
      {
        file: LEASES,
        find: "responses.release(context.identity, heldBytes)",
        replace: "responses.release(context.identity, 0)",
      },
    ],
    caughtBy: by("idle"),
  },
  {
    bug: "a call stays counted if its client leaves first",
    seenIn: "every reservation ends",
    edits: [
      {
        file: ADMISSION,
        find: "if (this.#usage !== null) clients.leave(",
        replace:
          "if (this.#usage !== null && (this.#isInFlight || !this.#isClosed)) clients.leave(",
      },
    ],
    caughtBy: by("idle"),
  },
  {
    bug: "a watch that fails to open stays counted",
    seenIn: "every reservation ends",
    edits: [
      {
        file: "service/watch/hub.ts",
        find: "      this.#release(identity, range);\n",
        replace: "",
      },
    ],
    caughtBy: by("idle"),
  },
  {
    bug: "a write keeps its room in the audit log",
    seenIn: "every reservation ends",
    edits: [{ file: "service/audit.ts", find: "write.reservation.release();", replace: "" }],
    caughtBy: by("idle"),
  },
  {
    bug: "a lease's ID comes from the global source of randomness",
    seenIn: "a simulation must repeat",
    edits: [
      {
        file: LEASES,
        find: "Buffer.from(runtime.randomBytes(8))",
        replace: "Buffer.from(crypto.getRandomValues(new Uint8Array(8)))",
      },
    ],
    caughtBy: by("repeats"),
  },
];
