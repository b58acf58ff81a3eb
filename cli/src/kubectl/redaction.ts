/**
 * Removes secrets from a support bundle: the known ones, and anything that looks like one. In
 * doubt, it removes too much. Pure.
 */

const REMOVED = "[removed]";

/** Names of secret fields. Their values are removed if they're long enough and aren't paths. */
const names: readonly (readonly [name: string, charsMin: number])[] = [
  ["pass(?:word|wd|phrase)", 1],
  ["(?:secret|access|account|api|private)[-_]?(?:access[-_]?)?key|secret|token|credentials?", 8],
];

/** Patterns that match the values of secret fields, whether bare, quoted or in nested JSON. */
const named = names.flatMap(([name, charsMin]): (readonly [RegExp, string])[] => {
  const start = `(?:${name})\\\\*["']?[=:] *`;
  const isNoPath = "(?!/[a-z.-]+/)";
  const quoted = `(${start}(\\\\*["']))${isNoPath}(?:(?!\\2)(?:\\\\.|[^\\\\\\n])){${charsMin},}`;
  const bare = `(${start})(?!\\\\)${isNoPath}[^\\s"',]{${charsMin},}`;
  return [quoted, bare].map((pattern) => [new RegExp(pattern, "gi"), `$1${REMOVED}`]);
});

const patterns: readonly (readonly [RegExp, string])[] = [
  // JSON Web Tokens, both KVCluster's and those of service accounts.
  [/\beyJ[\w-]{1,1000}\.[\w-]+(\.[\w-]*)*/g, REMOVED],
  [/-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(-----END [A-Z ]*PRIVATE KEY-----|$)/g, REMOVED],
  [/\b(Bearer|Basic) +[\w.~+/=-]{8,}/gi, `$1 ${REMOVED}`],
  [/\$scrypt\$[\w=,$+/]+/g, REMOVED],
  [/\$2[aby]\$\d\d\$[\w./]+/g, REMOVED],
  // The user name and password in a URL, and the signature of a presigned backup URL.
  [/\b([a-z][a-z0-9+.-]{0,30}:\/\/)([^\s/@"']+|[^\s/@"':]*:[^\s"']{1,200})@/gi, `$1${REMOVED}@`],
  [/\b(https?:\/\/[^\s?"']+)\?[^\s"']+/gi, `$1?${REMOVED}`],
  ...named,
];

/**
 * Removes secrets from a text.
 * @param secrets known values to remove, whatever their form
 */
export function redactText(text: string, secrets: readonly string[]): string {
  const known = secrets
    .filter((secret) => secret !== "")
    .reduce((rest, secret) => rest.replaceAll(secret, REMOVED), text);
  return patterns.reduce((rest, [pattern, instead]) => rest.replace(pattern, instead), known);
}

/** Matches annotations in which tools keep a copy of the object, as JSON or gzipped base64. */
const COPY = /^\s*[{[]|^H4sI/;
/** Fields that are dropped: copies of the whole object, and records of who changed what. */
const NOISE: ReadonlySet<string> = new Set([
  "managedFields",
  "kubectl.kubernetes.io/last-applied-configuration",
]);
/** Fields that are always redacted, because users often put secrets in them. */
const PRIVATE: ReadonlySet<string> = new Set(["stringData", "binaryData", "args", "command"]);

function isVariable(value: object): boolean {
  return "name" in value && "value" in value && typeof value.value === "string";
}

function withoutCopies(annotations: unknown): object {
  return Object.fromEntries(
    Object.entries(Object(annotations)).filter(
      ([name, text]) => !NOISE.has(name) && !COPY.test(String(text)),
    ),
  );
}

/** Returns a Kubernetes object without environment variable values or Secret contents. */
export function redactObject(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(redactObject);
  if (typeof value !== "object" || value === null) return value;
  const isSecret = "kind" in value && value.kind === "Secret";
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, item]) => {
      if (NOISE.has(name)) return [];
      if (name === "annotations") return [[name, withoutCopies(item)]];
      const isPrivate = PRIVATE.has(name) || (isSecret && name === "data");
      if (isPrivate || (name === "value" && isVariable(value))) return [[name, REMOVED]];
      return [[name, redactObject(item)]];
    }),
  );
}
