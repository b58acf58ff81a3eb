/**
 * What keeps Argo CD from deleting Secrets and volume claims. It takes every object without an
 * owner whose label `app.kubernetes.io/instance` is an application's name for a part of that
 * application: it prunes what isn't in Git, and deletes the rest with the application.
 */
type Annotations = Readonly<Record<string, string>>;

const SYNC_OPTIONS = "argocd.argoproj.io/sync-options";
const COMPARE_OPTIONS = "argocd.argoproj.io/compare-options";

const wanted: readonly (readonly [annotation: string, option: string])[] = [
  [SYNC_OPTIONS, "Prune=false"],
  [SYNC_OPTIONS, "Delete=false"],
  // Or the application would be out of sync for ever.
  [COMPARE_OPTIONS, "IgnoreExtraneous"],
];

/** Options are separated by commas. */
function optionsIn(annotations: Annotations, name: string): readonly string[] {
  return (annotations[name] ?? "").split(",").map((option) => option.trim());
}

/** The annotations that an object needs, with the options that it has already. */
export function keepAnnotations(present: Annotations = {}): Annotations {
  const kept: Record<string, string> = {};
  for (const [name, option] of wanted) {
    const options = optionsIn({ ...present, ...kept }, name).filter((one) => one !== "");
    kept[name] = [...new Set([...options, option])].join(",");
  }
  return kept;
}
