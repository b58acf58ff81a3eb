/** Renders docs/reference/configuration.md from the table of settings. */
import { memoryForDefault, memorySettings } from "./memory-defaults.ts";
import { type Setting, settingAt, settings } from "./settings.ts";

function cell(text: string): string {
  return text.replaceAll("|", "\\|").replaceAll("\n", " ");
}

function showDefault(value: unknown): string {
  if (value === undefined) return "required";
  return String(value) === "" ? "empty" : `\`${String(value)}\``;
}

function boundsOf(setting: Setting): string {
  const minimum: unknown = Reflect.get(setting.schema, "minimum");
  const maximum: unknown = Reflect.get(setting.schema, "maximum");
  if (minimum !== undefined) return `${String(minimum)} – ${String(maximum)}`;
  const choices: unknown = Reflect.get(setting.schema, "anyOf");
  if (!Array.isArray(choices)) return "";
  return choices.map((choice) => `\`${String(Reflect.get(Object(choice), "const"))}\``).join(" ");
}

function row(setting: Setting): string {
  return [
    "",
    `\`${setting.path}\``,
    cell(setting.description),
    setting.unit,
    showDefault(setting.default),
    cell(boundsOf(setting)),
    setting.reloads ? "yes" : "no",
    `\`${setting.variable}\``,
    "",
  ]
    .join(" | ")
    .trim();
}

function sectionOf(setting: Setting): string {
  return setting.path.includes(".") ? setting.path.slice(0, setting.path.indexOf(".")) : "";
}

const HEADER =
  "| Setting | Description | Unit | Default | Bounds | Reloads | Environment |\n" +
  "| --- | --- | --- | --- | --- | --- | --- |\n";

/** Renders the memory-dependent defaults, and the memory at which each reaches its maximum. */
function renderMemoryDefaults(): string {
  const rows = memorySettings.map((path) => {
    const most = Number(settingAt(path)?.default);
    const mebibytes = memoryForDefault(path, most) / 2 ** 20;
    return `| \`${path}\` | \`${most}\` | ${mebibytes} MiB |`;
  });
  return `## Defaults and memory

These defaults shrink in proportion when the node may use less memory (\`memoryBytes\`). A value
that you set is used unchanged.

| Setting | Default | With at least |
| --- | --- | --- |
${rows.join("\n")}
`;
}

/** Renders the configuration reference as Markdown, ending in a newline. */
export function renderConfigReference(): string {
  const sections = [...new Set(settings.map(sectionOf))];
  const tables = sections.map((section) => {
    const rows = settings.filter((setting) => sectionOf(setting) === section).map(row);
    return `## ${section === "" ? "The node" : `\`${section}\``}\n\n${HEADER}${rows.join("\n")}\n`;
  });
  return `<!-- Made by scripts/generators/configuration.ts from node/src/config. Do not edit. -->

# Configuration of a node

Settings come from a file (\`--config node.yaml\` or \`KVCLUSTER_CONFIG\`; YAML or JSON), then from
the environment, then from flags; a later source wins. A flag is the setting's name with two dashes:
\`--limits.keyBytesMax 1024\`. In a file, sections nest:

\`\`\`yaml
name: node-1
limits:
  keyBytesMax: 1024
\`\`\`

A node doesn't start if a setting is unknown, out of bounds or in conflict with another one. The
error names the setting and its source, and suggests the nearest name for an unknown one. Variables
that Kubernetes sets for a Service named \`kvcluster\` (\`KVCLUSTER_PORT\`,
\`KVCLUSTER_SERVICE_HOST\`, …) are ignored. Settings name files with secrets, but never contain a
secret. \`kv status --config\` shows the effective settings. "Reloads" means that the node reloads
the named file when it changes, without a restart.

Internal queue sizes, cache sizes and intervals aren't settings. The node derives them from
\`memoryBytes\`, the Raft timeouts and the request limits, and logs them at start as \`tuning\`.

${tables.join("\n")}
${renderMemoryDefaults()}`;
}
