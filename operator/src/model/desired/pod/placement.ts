/**
 * Where pods run. Members prefer different Kubernetes nodes and zones. That is never required, so a
 * single Kubernetes node works too. `spec.podTemplate` can replace these rules.
 *
 * Rules between pods are meant for members. They must not keep any other pod of the store Pending,
 * and no other pod may take a member's place.
 */

import type { KVCluster } from "../../api/types.ts";
import {
  CLUSTER_LABEL,
  INSTANCE_LABEL,
  selectorLabels,
  TASK_LABEL,
  ZONE_LABEL,
} from "../../names.ts";
import { isShard, storeOf } from "../../store.ts";
import { isJsonObject, type JsonObject, valueAt } from "../json.ts";

type Labels = Readonly<Record<string, string>>;

const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";
const HOSTNAME = "kubernetes.io/hostname";

function defaultAffinity(name: string): JsonObject {
  const podAffinityTerm = {
    topologyKey: HOSTNAME,
    labelSelector: { matchLabels: selectorLabels(name) },
  };
  return {
    podAntiAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm }],
    },
  };
}

function defaultConstraints(name: string): readonly JsonObject[] {
  return [HOSTNAME, ZONE_LABEL].map((topologyKey) => ({
    maxSkew: 1,
    topologyKey,
    whenUnsatisfiable: "ScheduleAnyway",
    labelSelector: { matchLabels: selectorLabels(name) },
  }));
}

/** Rewrites scheduling rules that select the parent cluster's pods to select a shard's pods. */
function forOwnPods(cluster: KVCluster, rules: unknown): unknown {
  if (!isShard(cluster)) return rules;
  if (Array.isArray(rules)) return rules.map((rule) => forOwnPods(cluster, rule));
  if (!isJsonObject(rules)) return rules;
  const namesCluster = (key: unknown): boolean => key === INSTANCE_LABEL || key === CLUSTER_LABEL;
  const rename = (name: unknown): unknown =>
    name === storeOf(cluster).name ? cluster.metadata.name : name;
  const { key, values } = rules;
  if (namesCluster(key) && Array.isArray(values)) return { ...rules, values: values.map(rename) };
  const fields = Object.entries(rules).map(([field, value]) => [
    field,
    namesCluster(field) ? rename(value) : forOwnPods(cluster, value),
  ]);
  return Object.fromEntries(fields);
}

function objectsIn(value: unknown): readonly JsonObject[] {
  return Array.isArray(value) ? value.filter(isJsonObject) : [];
}

/**
 * Excludes task pods from each selector. The scheduler applies a running member's anti-affinity to
 * new pods too, and a user's selector can match any label that a task pod needs.
 */
function withoutTasks(rules: unknown): unknown {
  if (Array.isArray(rules)) return rules.map(withoutTasks);
  if (!isJsonObject(rules)) return rules;
  const { labelSelector: selector } = rules;
  if (!isJsonObject(selector)) {
    return Object.fromEntries(Object.entries(rules).map(([key, one]) => [key, withoutTasks(one)]));
  }
  const noTask = { key: TASK_LABEL, operator: "DoesNotExist" };
  const matchExpressions = [...objectsIn(selector["matchExpressions"]), noTask];
  return { ...rules, labelSelector: { ...selector, matchExpressions } };
}

/** The fields of a member's pod spec that decide where it runs. */
export function placement(cluster: KVCluster): JsonObject {
  const { metadata, spec } = cluster;
  const { affinity, topologySpreadConstraints, nodeSelector, tolerations, priorityClassName } =
    spec.podTemplate;
  const adapt = (rules: unknown): unknown => withoutTasks(forOwnPods(cluster, rules));
  return {
    affinity: adapt(affinity) ?? defaultAffinity(metadata.name),
    topologySpreadConstraints:
      adapt(topologySpreadConstraints) ?? defaultConstraints(metadata.name),
    ...(nodeSelector === undefined ? {} : { nodeSelector }),
    ...(tolerations === undefined ? {} : { tolerations }),
    ...(priorityClassName === undefined ? {} : { priorityClassName }),
  };
}

/** Places a pod that has `TASK_LABEL`: on the members' Kubernetes nodes, regardless of other pods. */
export function taskPlacement(cluster: KVCluster): JsonObject {
  const { affinity, topologySpreadConstraints: _, ...others } = placement(cluster);
  const nodeAffinity = valueAt(affinity, "nodeAffinity");
  return { ...others, ...(nodeAffinity === undefined ? {} : { affinity: { nodeAffinity } }) };
}

/**
 * Places a pod that writes the first member's volume. That may bind the volume to a zone or a
 * machine, so it follows the member's rules. But it can't wait for members: none is running.
 */
export function firstVolumePlacement(cluster: KVCluster, memberLabels: Labels): JsonObject {
  const own = placement(cluster);
  const { affinity } = own;
  const near = valueAt(affinity, "podAffinity");
  if (!isJsonObject(affinity) || !isJsonObject(near)) return own;
  const terms = objectsIn(near[REQUIRED]).filter(
    ({ labelSelector }) => !selects(labelSelector, memberLabels),
  );
  return { ...own, affinity: { ...affinity, podAffinity: { ...near, [REQUIRED]: terms } } };
}

/** Evaluates a Kubernetes `LabelSelector`. */
function selects(selector: unknown, labels: Labels): boolean {
  if (!isJsonObject(selector)) return false;
  const { matchLabels, matchExpressions } = selector;
  const isMet = ({ key, operator, values }: JsonObject): boolean => {
    const value = labels[String(key)];
    const isListed = Array.isArray(values) && values.includes(value);
    if (operator === "In" || operator === "NotIn") return isListed === (operator === "In");
    return (value !== undefined) === (operator === "Exists");
  };
  const wanted = Object.entries(isJsonObject(matchLabels) ? matchLabels : {});
  return (
    wanted.every(([key, value]) => labels[key] === value) &&
    objectsIn(matchExpressions).every(isMet)
  );
}
