/** What administrators ask of one node: its status, its state's hash, a backup. */
import type { Alarm, NodeStatus, StateHash } from "@kvcluster/protocol";
import { effectiveConfig } from "../../config/index.ts";
import { FEATURE_VERSION, FIRST_SETTINGS } from "../../kv/index.ts";
import { ApiError } from "../api-error.ts";
import type { Caller, Gate } from "../gate.ts";
import { catchUpForBackup } from "../replica/catch-up.ts";
import type { StaleLimit } from "../replica/port.ts";
import type { ServicePorts } from "../service.ts";
import { Backup } from "./backup.ts";
import { identityOf } from "./membership.ts";
import { certificatesInUse, valueEncryptionOf } from "./security.ts";

type Ports = Pick<ServicePorts, "config" | "version" | "certificates" | "audit">;

/** All for administrators. @throws ApiError or ReplicaError */
export class Maintenance {
  readonly #gate: Gate;
  readonly #ports: Ports;
  #backupsOpen = 0;

  constructor(gate: Gate, ports: Ports) {
    this.#gate = gate;
    this.#ports = ports;
  }

  /** Answered in every phase. */
  status(caller: Caller): NodeStatus {
    const node = this.#gate.nodeForAdmin(caller);
    const replica = node.replica();
    const status = replica?.status();
    const state = status?.state;
    const { featureVersion } = state?.settings ?? FIRST_SETTINGS;
    const stats = replica?.storageStats();
    const { config, version, certificates } = this.#ports;
    const [firstExpiry] = certificatesInUse(certificates)
      .map(({ notAfter }) => notAfter)
      .sort();
    const alarms = [...node.alarms(), ...this.#auditAlarms()];
    return {
      name: node.name,
      version,
      phase: node.phase(),
      uptimeSeconds: Math.round(process.uptime()),
      clusterId: node.identity()?.clusterId ?? null,
      incarnation: node.incarnation(),
      logBytes: stats?.logBytes ?? 0,
      stateBytes: stats?.stateBytes ?? 0,
      revision: state?.revision ?? 0,
      compactRevision: state?.compactRevision ?? 0,
      featureVersion,
      featureVersionSupported: FEATURE_VERSION,
      ...valueEncryptionOf(status),
      ...(firstExpiry === undefined ? {} : { certificateNotAfter: firstExpiry }),
      ...(alarms.length === 0 ? {} : { alarms }),
      config: effectiveConfig(config),
    };
  }

  #auditAlarms(): readonly Alarm[] {
    const { audit, config } = this.#ports;
    if (audit?.stats().isFailing !== true || config.audit.whenFull === "drop") return [];
    const remedy = "free up disk space, or set audit.whenFull to drop";
    const message = `the audit log can't be written, so writes are rejected: ${remedy}`;
    return [{ code: "AUDIT_LOG_BLOCKED", message }];
  }

  /** Equal at equal indexes on all nodes. */
  hash(caller: Caller): StateHash {
    const { state } = this.#gate.replicaForAdmin(caller).status();
    const { appliedIndex, appliedTerm, revision, compactRevision, keys, hash } = state;
    return {
      appliedIndex,
      appliedTerm,
      revision,
      compactRevision,
      keys,
      hash: (hash >>> 0).toString(16).padStart(8, "0"),
    };
  }

  /** The caller closes it. @throws ApiError OVERLOADED when too many are open */
  async backup(caller: Caller, stale: StaleLimit | null): Promise<Backup> {
    const replica = this.#gate.replicaForAdmin(caller);
    const node = this.#gate.nodeForAdmin(caller);
    const onClose = this.#countBackup();
    try {
      // A follower that lags behind must not leave out writes that were acknowledged before.
      const age = await catchUpForBackup(replica, stale, caller.deadlineMs);
      const identity = identityOf(node);
      return new Backup(identity, await node.openSnapshot(), { age, onClose });
    } catch (error) {
      onClose();
      throw error;
    }
  }

  #countBackup(): () => void {
    const { snapshotStreamsMax } = this.#ports.config.limits;
    if (this.#backupsOpen >= snapshotStreamsMax) {
      throw new ApiError("OVERLOADED", `${this.#backupsOpen} backups are streamed already`);
    }
    this.#backupsOpen += 1;
    return () => {
      this.#backupsOpen -= 1;
    };
  }
}
