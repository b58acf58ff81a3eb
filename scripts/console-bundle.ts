/**
 * Builds the web console's files. They are minified, named by their content hash, and compressed
 * once instead of on each request.
 */
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";
import { build, type Metafile } from "esbuild";

const root = join(import.meta.dirname, "..");
const source = join(root, "console/src");

/** The URL path at which nodes serve the console's files. */
const FILES_PATH = "/console/files";

const ENTRY = "console/src/index.ts";

/** The build targets the browsers of the last two years. */
const target = ["chrome120", "firefox121", "safari17.4"];

interface FirstLoad {
  readonly script: string;
  readonly style: string;
  /** The chunks that the main script imports. Preloading them saves the browser a round trip. */
  readonly preloads: readonly string[];
}

function firstLoadOf({ outputs }: Metafile): FirstLoad {
  const found = Object.entries(outputs).find(([, output]) => output.entryPoint === ENTRY);
  const [script = "", { cssBundle = "", imports = [] } = {}] = found ?? [];
  const waiting = imports.filter(({ kind }) => kind === "import-statement").map(({ path }) => path);
  const preloads = new Set<string>();
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    if (preloads.has(path)) continue;
    preloads.add(path);
    for (const more of outputs[path]?.imports ?? []) {
      if (more.kind === "import-statement") waiting.push(more.path);
    }
  }
  const [first, ...others] = [script, cssBundle, ...preloads].map((path) => basename(path));
  const [style = "", ...chunks] = others;
  return { script: first ?? "", style, preloads: chunks };
}

/** Names the icon by its content hash, as esbuild does for the other files. */
function iconName(icon: Uint8Array): string {
  return `icon-${createHash("sha256").update(icon).digest("hex").slice(0, 8)}.svg`;
}

function renderPage({ script, style, preloads }: FirstLoad, icon: string): string {
  const early = preloads.map((name) => `<link rel="modulepreload" href="${FILES_PATH}/${name}">`);
  const links = [
    `<link rel="icon" href="${FILES_PATH}/${icon}">`,
    `<link rel="stylesheet" href="${FILES_PATH}/${style}">`,
    ...early,
    `<script type="module" src="${FILES_PATH}/${script}"></script>`,
  ];
  const page = readFileSync(join(source, "page.html"), "utf8");
  return page.replace("<!-- files -->", links.join("\n    "));
}

export interface ConsoleBundle {
  /** The compressed size of each file in bytes, by name. */
  readonly sizes: ReadonlyMap<string, number>;
  readonly metafile: Metafile;
}

/** Builds the console and writes its compressed files to `directory`. */
export async function bundleConsole(directory: string): Promise<ConsoleBundle> {
  const { outputFiles, metafile } = await build({
    entryPoints: [join(root, ENTRY)],
    outdir: directory,
    entryNames: "console-[hash]",
    chunkNames: "[name]-[hash]",
    bundle: true,
    splitting: true,
    minify: true,
    format: "esm",
    platform: "browser",
    target,
    jsx: "automatic",
    jsxImportSource: "preact",
    absWorkingDir: root,
    logLevel: "warning",
    metafile: true,
    write: false,
  });
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const sizes = new Map<string, number>();
  const write = (name: string, contents: Uint8Array | string): void => {
    const compressed = gzipSync(contents, { level: 9 });
    writeFileSync(join(directory, name), compressed);
    sizes.set(name, compressed.length);
  };
  for (const { path, contents } of outputFiles) write(basename(path), contents);
  const icon = readFileSync(join(source, "icon.svg"));
  write(iconName(icon), icon);
  write("index.html", renderPage(firstLoadOf(metafile), iconName(icon)));
  return { sizes, metafile };
}
