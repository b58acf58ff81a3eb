/**
 * Renders the manifests for `kubectl apply` from the operator's chart. If Helm isn't installed, the
 * chart's hash in each manifest's header shows whether it is up to date, so the check is never
 * skipped.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseAllDocuments, stringify } from "yaml";
import type { GeneratedFile } from "../generator.ts";

const root = join(import.meta.dirname, "../..");
const CHART = "charts/kvcluster-operator";
const INSTALL_NAMESPACE = "kvcluster-system";
const RELEASE = "kvcluster-operator";
/** The version of the rendering code, which is hashed too. Raise it when rendering changes. */
const RENDERING = 1;

/** The fields of a Kubernetes object that this file edits. */
interface Rendered {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly [field: string]: unknown;
}

/** Calls `use` with a temporary copy of the chart that includes the newly generated files. */
function withChart<T>(generated: readonly GeneratedFile[], use: (directory: string) => T): T {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-chart-"));
  try {
    cpSync(join(root, CHART), join(directory, CHART), { recursive: true });
    for (const { path, content } of generated.filter(({ path }) => path.startsWith(`${CHART}/`))) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), content);
    }
    return use(join(directory, CHART));
  } finally {
    rmSync(directory, { recursive: true });
  }
}

function hashOf(directory: string): string {
  const hash = createHash("sha256").update(`rendering ${RENDERING}\n`);
  const files = globSync("**/*", { cwd: directory, withFileTypes: true }).filter((e) => e.isFile());
  const paths = files.map((entry) => join(entry.parentPath, entry.name)).sort();
  for (const path of paths) {
    hash
      .update(`${path.slice(directory.length)}\0`)
      .update(readFileSync(path))
      .update("\0");
  }
  return hash.digest("hex").slice(0, 32);
}

/** Returns the path of Helm, from PATH or else from the test lab. Null if it isn't found. */
export function findHelm(env: Readonly<NodeJS.ProcessEnv> = process.env): string | null {
  const directories = [
    ...(env["PATH"] ?? "").split(":"),
    join(env["LAB_HOME"] ?? "/var/lib/kvlab", "bin"),
  ];
  return directories.map((f) => join(f, "helm")).find((path) => existsSync(path)) ?? null;
}

/** Removes the metadata that only a Helm release should have from an object. */
function withoutHelm(object: Rendered): Rendered {
  const drop = (map: Readonly<Record<string, string>> = {}): Record<string, string> =>
    Object.fromEntries(
      Object.entries(map).filter(
        ([key]) => !key.startsWith("helm.sh/") && key !== "app.kubernetes.io/managed-by",
      ),
    );
  const { labels, annotations, ...metadata } = object.metadata;
  const kept = drop(annotations);
  return {
    ...object,
    metadata: {
      ...metadata,
      labels: drop(labels),
      ...(Object.keys(kept).length === 0 ? {} : { annotations: kept }),
    },
  };
}

/** Removes Helm's metadata from an object and from its pod template. */
function cleaned(object: Rendered): Rendered {
  const made = withoutHelm(object);
  const { spec } = made;
  if (typeof spec !== "object" || spec === null || !("template" in spec)) return made;
  const template = withoutHelm({ ...made, ...Object(spec.template) });
  return {
    ...made,
    spec: { ...spec, template: { metadata: template.metadata, spec: template["spec"] } },
  };
}

const namespace: Rendered = {
  apiVersion: "v1",
  kind: "Namespace",
  metadata: {
    name: INSTALL_NAMESPACE,
    labels: {
      "app.kubernetes.io/part-of": "kvcluster",
      "pod-security.kubernetes.io/enforce": "restricted",
    },
  },
};

/** Use the local image names of `make images`, so that no third party's image can match. */
const images = ["image", "nodeImage"].map(
  (value) => `${value}.repository=localhost/kvcluster/${value === "image" ? "operator" : "node"}`,
);

interface Manifest {
  readonly path: string;
  readonly values: readonly string[];
  readonly choose: (objects: readonly Rendered[]) => readonly Rendered[];
}

const manifests: readonly Manifest[] = [
  {
    path: "manifests/install.yaml",
    values: [],
    choose: (objects) => [namespace, ...objects],
  },
  {
    path: "manifests/monitoring/operator.yaml",
    values: ["monitoring.serviceMonitor.enabled=true", "monitoring.prometheusRule.enabled=true"],
    choose: (objects) =>
      objects.filter(({ apiVersion }) => apiVersion.startsWith("monitoring.coreos.com/")),
  },
];

export const manifestPaths: readonly string[] = manifests.map(({ path }) => path);

interface Renderer {
  readonly helm: string;
  readonly directory: string;
}

function render({ helm, directory }: Renderer, { values, choose }: Manifest): readonly Rendered[] {
  const set = [...images, ...values].flatMap((value) => ["--set", value]);
  const target = ["--namespace", INSTALL_NAMESPACE, "--kube-version", "1.37.0"];
  const flags = ["--skip-tests", ...target, ...set];
  const text = execFileSync(helm, ["template", RELEASE, directory, ...flags], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "pipe"],
    maxBuffer: 16 * 1024 * 1024,
  });
  const objects = parseAllDocuments(text).flatMap((document): Rendered[] => {
    if (document.errors[0] !== undefined) throw document.errors[0];
    const object: Rendered | null = document.toJS();
    return object === null ? [] : [cleaned(object)];
  });
  return choose(objects);
}

function head(path: string, hash: string): string {
  return `# Rendered from ${CHART} by \`make generate\`. Do not edit.
# kubectl apply -f ${path}
# chart ${hash}
`;
}

export function hashIn(manifest: string): string | null {
  return /^# chart ([0-9a-f]{32})$/m.exec(manifest)?.[1] ?? null;
}

/** Hashes the chart on disk together with its newly generated files. */
export function chartHash(generated: readonly GeneratedFile[]): string {
  return withChart(generated, hashOf);
}

/**
 * Renders the manifests.
 * @throws Error if Helm is missing and a manifest is outdated
 */
export function chartManifests(generated: readonly GeneratedFile[]): readonly GeneratedFile[] {
  return withChart(generated, (directory) => {
    const hash = hashOf(directory);
    const helm = findHelm();
    return manifests.map((manifest) => {
      const { path } = manifest;
      if (helm === null) return asOnDisk(path, hash);
      const documents = render({ helm, directory }, manifest).map((object) =>
        stringify(object, { lineWidth: 0, aliasDuplicateObjects: false }),
      );
      return { path, content: `${head(path, hash)}---\n${documents.join("---\n")}` };
    });
  });
}

function asOnDisk(path: string, hash: string): GeneratedFile {
  const file = join(root, path);
  const content = existsSync(file) ? readFileSync(file, "utf8") : "";
  if (hashIn(content) === hash) {
    console.log(`${path}: no helm here, so its chart's hash is compared, not its text`);
    return { path, content };
  }
  throw new Error(
    `${path} was rendered from another state of ${CHART}, and there is no helm on the PATH to ` +
      "render it again: install Helm 3 or 4 (the lab has one) and run `make generate`",
  );
}
