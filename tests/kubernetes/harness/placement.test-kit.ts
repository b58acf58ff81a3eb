/** The required placement rules of test stores, as `spec.podTemplate`. There are three zones. */

function zoneRule(store: string): object {
  return {
    topologyKey: "topology.kubernetes.io/zone",
    labelSelector: { matchLabels: { "app.kubernetes.io/instance": store } },
  };
}

/** The default: no two members share a zone. For a sharded store, this applies to each shard. */
export function onePerZone(store: string): { readonly affinity: object } {
  const requiredDuringSchedulingIgnoredDuringExecution = [zoneRule(store)];
  return { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution } } };
}

/**
 * For stores that get a fourth pod, or that move a member off a lost machine. Members share a zone
 * only if every zone with a usable machine has one already.
 */
export function evenOverZones(store: string): { readonly topologySpreadConstraints: object[] } {
  const strictly = { maxSkew: 1, whenUnsatisfiable: "DoNotSchedule", nodeTaintsPolicy: "Honor" };
  return { topologySpreadConstraints: [{ ...zoneRule(store), ...strictly }] };
}
