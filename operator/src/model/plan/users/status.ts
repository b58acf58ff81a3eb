/** The status of a KVUser. */
import type { KVUser } from "../../api/types.ts";
import { canonicalJson } from "../../desired/stable-hash.ts";
import { kvUserSecretName } from "../../names.ts";
import type { KVUserAction } from "../action.ts";
import { conditionOf, toCondition } from "../status/condition.ts";

/** The reasons of a KVUser's conditions: the condition that is true, if any, and the message. */
const reasons = {
  AsSpecified: ["Ready", "the store accepts the credentials in the Secret"],
  Updating: [null, "the operator is updating the user and its Secret"],
  RequestFailed: [null, "a request failed and is retried; the operator's log has the details"],
  ClusterNotFound: [null, "the KVCluster doesn't exist"],
  ClusterUnavailable: [null, "the KVCluster is paused or doesn't serve"],
  NamespaceNotAllowed: ["Stalled", "add this namespace to the store's spec.auth.userNamespaces"],
  TooManyUsers: ["Stalled", "raise this namespace's usersMax in the KVCluster"],
  TooManyQuotas: ["Stalled", "the user has no quota, because this namespace's share is used up"],
  NameTaken: ["Stalled", "someone else has created its user or role: rename the KVUser"],
  SecretTaken: ["Stalled", "the Secret belongs to someone else: delete it, or rename the KVUser"],
} as const;

export interface UserFinding {
  readonly user: KVUser;
  readonly reason: keyof typeof reasons;
  /** The user's key namespace, if the store admits it. */
  readonly prefix?: string;
  readonly detail?: string;
}

/** Plans the write of a KVUser's status. Returns null if that is current. */
export function planUserStatus(finding: UserFinding, now: number): KVUserAction | null {
  const { user, reason, prefix, detail } = finding;
  const { generation, name } = user.metadata;
  const [trueType, text] = reasons[reason];
  const message = detail === undefined ? text : `${text} (${detail})`;
  const context = { live: user.status ?? {}, generation, now };
  const conditions = (["Ready", "Stalled"] as const).map((type) => {
    const status = type === trueType ? "True" : "False";
    return { ...toCondition(type, { status, reason, message }, context), type };
  });
  const admitted = prefix === undefined ? {} : { prefix, secretName: kvUserSecretName(name) };
  const status = { observedGeneration: generation, conditions, ...admitted };
  const isCurrent = canonicalJson(status) === canonicalJson(context.live);
  return isCurrent ? null : { type: "writeStatus", user, status };
}

/** Reports whether a KVUser's status gives this reason for its current spec. */
export function hasReason({ metadata, status }: KVUser, reason: UserFinding["reason"]): boolean {
  const ready = conditionOf(status, "Ready");
  return ready?.reason === reason && ready.observedGeneration === metadata.generation;
}
