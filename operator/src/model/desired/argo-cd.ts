/**
 * Annotations that keep Argo CD from deleting Secrets and volume claims. Argo CD treats an
 * ownerless object as part of the application that its `app.kubernetes.io/instance` label names. It
 * prunes such objects if they aren't in Git, and deletes the rest with the application.
 */
type Annotations = Readonly<Record<string, string>>;

const SYNC_OPTIONS = "argocd.argoproj.io/sync-options";
const COMPARE_OPTIONS = "argocd.argoproj.io/compare-options";

const wanted: readonly (readonly [annotation: string, option: string])[] = [
  [SYNC_OPTIONS, "Prune=false"],
  [SYNC_OPTIONS, "Delete=false"],
  // Without IgnoreExtraneous, Argo CD would show the application as out of sync forever.
  [COMPARE_OPTIONS, "IgnoreExtraneous"],
];

/** Returns the comma-separated options in an Argo CD annotation. */
function optionsIn(annotations: Annotations, name: string): readonly string[] {
  return (annotations[name] ?? "").split(",").map((option) => option.trim());
}

/** Returns the annotations that protect an object from Argo CD, keeping its existing options. */
export function keepAnnotations(present: Annotations = {}): Annotations {
  const kept: Record<string, string> = {};
  for (const [name, option] of wanted) {
    const options = optionsIn({ ...present, ...kept }, name).filter((one) => one !== "");
    kept[name] = [...new Set([...options, option])].join(",");
  }
  return kept;
}
