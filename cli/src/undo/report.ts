/** Describes an undo's plan in Kubernetes' terms, including what it can't bring back. */
import { groupBy } from "@kvcluster/protocol";
import { fieldsOf } from "@kvcluster/protocol/kubernetes";
import { escapeControls } from "../output/yaml.ts";
import { nodePortsOf } from "./addresses.ts";
import type { Omission, Restore, UndoPlan } from "./plan.ts";
import { DEFINITIONS, SERVICES, VOLUMES } from "./resources.ts";
import type { StoredItem } from "./stored-item.ts";

const NAMES_SHOWN_MAX = 5;

const LABELS: Readonly<Record<(Restore | Omission)["action"], string>> = {
  restore: "restore",
  cancel: "cancel deletion",
  empty: "restore, empty",
  blocked: "can't restore",
  exists: "keep: exists",
  replaced: "keep: created again",
  recreated: "skip: a controller creates it",
  wasDeleted: "skip: deleted earlier",
  leftAlone: "skip: never restored",
};

export function listNames(names: readonly string[]): string {
  const more = names.length > NAMES_SHOWN_MAX ? ["…"] : [];
  return escapeControls([...names.slice(0, NAMES_SHOWN_MAX), ...more].join(", "));
}

/** Returns a row for each action and kind: action, kind, count and names. */
export function rowsOf({ restores, omissions }: UndoPlan): readonly (readonly string[])[] {
  const byAction = groupBy([...restores, ...omissions], ({ action }): string => action);
  return Object.entries(LABELS).flatMap(([action, label]) => {
    const items = (byAction.get(action) ?? []).map(({ item }) => item);
    return [...groupBy(items, ({ kind }) => kind)].map(([kind, group]) => [
      label,
      escapeControls(kind),
      String(group.length),
      listNames(group.map(({ name }) => name).sort()),
    ]);
  });
}

function lossesOf({ action, item }: Restore, revision: number): readonly string[] {
  if (item.object === null) {
    return ["encrypted or unreadable, so owners and finalizers weren't checked"];
  }
  if (action === "empty") {
    return ["the volume is deleted or has another claim. The claim gets a new, EMPTY volume"];
  }
  if (action === "cancel") return ["whatever its finalizers have already removed stays removed"];
  switch (item.directory) {
    case "pods":
      return ["starts again on the same node, without its memory and its emptyDir volumes"];
    case "jobs":
      return fieldsOf(item.object["status"])["active"] ? ["was running, and starts again"] : [];
    case VOLUMES:
      return ["only the object is restored. Check that its disk still exists"];
    case DEFINITIONS:
      return [`its objects aren't restored. Run kv undo ${item.name} --to ${revision} for them`];
    case SERVICES:
      return serviceLossesOf(item);
    default:
      return [];
  }
}

function serviceLossesOf(service: StoredItem): readonly string[] {
  const balancer = "the external load balancer is created again, and may get another address";
  const ports = "the API server reserves the node ports again only at its next periodic repair";
  return [
    ...(service.spec["type"] === "LoadBalancer" ? [balancer] : []),
    ...(nodePortsOf(service).length > 0 ? [ports] : []),
  ];
}

/** Returns what the user must know before confirming, one line for each kind and problem. */
export function warningsOf({ restores, omissions }: UndoPlan, revision: number): readonly string[] {
  const problems = [
    ...omissions.flatMap(({ item, reason }) =>
      reason === undefined ? [] : { item, text: reason },
    ),
    ...restores.flatMap((one) => lossesOf(one, revision).map((text) => ({ item: one.item, text }))),
  ];
  const groups = groupBy(problems, ({ item, text }) => `${item.kind} ${text}`);
  const lines = [...groups.values()].map((group) => {
    const names = listNames(group.map(({ item }) => item.name));
    return escapeControls(`${group[0]?.item.kind} ${names}: ${group[0]?.text}`);
  });
  const hasPods = omissions.some(
    ({ action, item }) => action === "recreated" && item.kind === "Pod",
  );
  const pods =
    "controllers start new Pods, without the old ones' memory, logs and emptyDir volumes";
  return hasPods ? [...lines, pods] : lines;
}
