/** The only inputs of a KVCluster's children. The operator's version is deliberately not one. */
import type { User } from "@kvcluster/protocol";
import type { KVCluster } from "../api/types.ts";
import type { Capabilities, IssuerView, OperatorDefaults } from "../observed.ts";

export interface DesiredInputs {
  readonly cluster: KVCluster;
  /** The nodes' image. The planner chooses it, so that an operator upgrade restarts no pod. */
  readonly image: string;
  /** The StatefulSet's replicas, always enough for every member's ordinal. */
  readonly replicas: number;
  /** The last known number of voters, or 0 before the store is bootstrapped. */
  readonly voters: number;
  /** The issuer from `knownIssuer`, so that a failed lookup doesn't remove the nodes' keys. */
  readonly issuer: IssuerView;
  /** The CAs that signed the nodes' certificates, as PEM. Omitted or empty if unknown. */
  readonly caCerts?: string;
  /** The annotation of `kubectl rollout restart`. Without it, the pods would restart again. */
  readonly restartedAt?: string | undefined;
  /** The users that have a password. Default: none. */
  readonly users?: readonly User[];
  readonly defaults: OperatorDefaults;
  readonly capabilities: Capabilities;
}
