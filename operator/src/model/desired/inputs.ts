/** Everything that a KVCluster's child objects depend on. The operator's version is excluded. */
import type { Quota } from "@kvcluster/protocol";
import type { KVCluster } from "../api/types.ts";
import type { Capabilities, IssuerView, OperatorDefaults } from "../observed.ts";

/** Lasting failures that the disruption budget must not wait for. */
export interface Outage {
  /** How many of the StatefulSet's pods aren't members and don't start. */
  readonly stuckPods: number;
  /** Whether no voter has been ready for minutes, although all have their pod and their volume. */
  readonly isDown: boolean;
}

export interface DesiredInputs {
  readonly cluster: KVCluster;
  /** The nodes' image. The planner chooses it, so that an operator upgrade restarts no pod. */
  readonly image: string;
  /** The StatefulSet's replicas, always enough for every member's ordinal. */
  readonly replicas: number;
  /** The last known number of voters, or 0 before the store is bootstrapped. */
  readonly voters: number;
  /** What permanently keeps pods from becoming ready. Omitted: nothing. */
  readonly outage?: Outage;
  /** The API server's token issuers and keys. The last known ones are kept if discovery fails. */
  readonly issuer: IssuerView;
  /** The CAs that signed the nodes' certificates, as PEM. Omitted or empty if unknown. */
  readonly caCerts?: string;
  /** The time of the last `kubectl rollout restart`, which the pod template has to keep. */
  readonly restartedAt?: string | undefined;
  /** The quotas, including those of KVUsers. Omitted: those of the spec. */
  readonly quotas?: readonly Quota[];
  readonly defaults: OperatorDefaults;
  readonly capabilities: Capabilities;
}
