/** Who owns a live Secret, and which of the operator's annotations it lacks. */
import {
  differencesFrom,
  type KVCluster,
  keptMetadata,
  type ObservedOwnership,
  storeOf,
} from "../../model/index.ts";
import { isOwnedBy, isOwnedByEarlier, type LiveObject } from "../client/decode-json.ts";

export function observeOwnership(secret: LiveObject, cluster: KVCluster): ObservedOwnership {
  return {
    name: secret.metadata.name,
    isOwned: isOwnedBy(secret.metadata, storeOf(cluster).uid),
    hasDeletedOwner: isOwnedByEarlier(secret.metadata, storeOf(cluster).uid),
    lacks: differencesFrom(keptMetadata(cluster, secret), secret),
  };
}
