/** An audit log in memory, and the checks that it's complete. Each call has an address of its own. */
import type { Deadline } from "../../../node/src/replica/index.ts";
import type {
  Actor,
  Audit,
  AuditEntry,
  AuditReservation,
  AuditStats,
  KeyRange,
} from "../../../node/src/service/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import { PROPERTIES } from "./scenario.test-kit.ts";
import { AUDITED, rangeOf, type User } from "./users.test-kit.ts";

export interface AuditedCall {
  readonly user: User;
  readonly node: { readonly audit: MemoryAudit | null };
  readonly address: string;
  readonly code: string;
}

/** The fields with which an entry names keys and leases. */
interface About {
  readonly keys?: readonly string[];
  readonly puts?: readonly string[];
  readonly deletes?: readonly string[];
  readonly start?: string;
  readonly end?: string;
  readonly ranges?: readonly About[];
  readonly lease?: string;
}

export class MemoryAudit implements Audit {
  readonly readRanges: readonly KeyRange[] = AUDITED.map(rangeOf);
  reservations = 0;
  readonly #entries = new Map<string, AuditEntry[]>();
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  entriesOf(address: string): readonly AuditEntry[] {
    return this.#entries.get(address) ?? [];
  }

  /** Sometimes makes a write wait, as a full queue does. */
  reserve(
    actor: Actor,
    _chars: number,
    deadline: Deadline | null,
  ): AuditReservation | Promise<AuditReservation> {
    this.reservations += 1;
    const reservation = {
      record: (entry: AuditEntry) => this.record(actor, entry),
      release: () => {
        this.reservations -= 1;
      },
    };
    return deadline !== null && this.#random.chance(0.05)
      ? deadline.sleep(this.#random.integer(1, 200)).then(() => reservation)
      : reservation;
  }

  record({ address }: Actor, entry: AuditEntry): void {
    this.#entries.set(address, [...this.entriesOf(address), entry]);
  }

  recordRead(actor: Actor, entry: AuditEntry): void {
    this.record(actor, entry);
  }

  admit(): void {}
  // The real log may drop these two kinds of entries, so no check may rely on them.
  reject(): void {}
  note(): void {}

  stats(): AuditStats {
    throw new Error("the simulation has no metrics");
  }
}

function names(about: About, subject: string | bigint): boolean {
  if (typeof subject === "bigint") return about.lease === `${subject}`;
  const { keys = [], puts = [], deletes = [], ranges = [], start = "", end = "" } = about;
  return (
    [...keys, ...puts, ...deletes].includes(subject) ||
    (start <= subject && subject < end) ||
    ranges.some((one) => names(one, subject))
  );
}

/** Checks that one of the calls that may have changed a stored key or lease has recorded that. */
export function checkWriteAudited(calls: readonly AuditedCall[], subject: string | bigint): void {
  const isRecorded = ({ node: { audit }, address, code }: AuditedCall): boolean => {
    if (audit === null || code === "CRASH") return true;
    const entries = audit
      .entriesOf(address)
      .filter(({ action, about }) => action !== "read" && names(about, subject));
    // A later entry may resolve an unknown outcome.
    return (
      entries.some(({ outcome }) => outcome === "OK") ||
      entries.at(-1)?.outcome === "OUTCOME_UNKNOWN"
    );
  };
  assertProperty(calls.some(isRecorded), PROPERTIES.auditedWrite, () => `${subject} by ${calls}`);
}

/** Checks that the read of a key was recorded before its client got it. */
export function checkReadAudited(call: AuditedCall, shownKey: string): void {
  const [{ audit }, key] = [call.node, call.user.namespace + shownKey];
  if (audit === null || !AUDITED.some((prefix) => key.startsWith(prefix))) return;
  const isRecorded = audit
    .entriesOf(call.address)
    .some(({ action, about }) => action === "read" && names(about, key));
  assertProperty(isRecorded, PROPERTIES.auditedRead, () => `${key} by ${call}`);
}
