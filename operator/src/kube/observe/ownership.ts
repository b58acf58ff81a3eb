/** Who owns a live Secret, and which of the operator's annotations it lacks. */
import {
  differencesFrom,
  type KVCluster,
  keptMetadata,
  type ObservedOwnership,
} from "../../model/index.ts";
import { isOwnedBy, isOwnedByEarlier, type LiveObject } from "../client/decode-json.ts";

export function observeOwnership(secret: LiveObject, cluster: KVCluster): ObservedOwnership {
  return {
    name: secret.metadata.name,
    isOwned: isOwnedBy(secret.metadata, cluster.metadata.uid),
    hasDeletedOwner: isOwnedByEarlier(secret.metadata, cluster.metadata.uid),
    lacks: differencesFrom(keptMetadata(cluster, secret), secret),
  };
}
