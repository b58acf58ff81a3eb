/** Copies the tested example programs of docs/recipes into their Markdown pages. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Generator } from "../generator.ts";

const DIRECTORY = "docs/recipes";
const root = join(import.meta.dirname, "../..");

function read(name: string): string {
  return readFileSync(join(root, DIRECTORY, name), "utf8");
}

/** Returns a recipe's page, with its first TypeScript block replaced by the recipe's program. */
function pageOf(name: string): string {
  const page = read(`${name}.md`);
  const block = /^```ts\n[\s\S]*?^```$/m;
  if (!block.test(page)) throw new Error(`${DIRECTORY}/${name}.md has no block of TypeScript`);
  return page.replace(block, () => `\`\`\`ts\n${read(`${name}.ts`)}\`\`\``);
}

export const generator: Generator = {
  name: "recipes",
  generate: () =>
    globSync("*.ts", { cwd: join(root, DIRECTORY) })
      .map((path) => path.replace(/\.ts$/, ""))
      .sort()
      .map((name) => ({ path: `${DIRECTORY}/${name}.md`, content: pageOf(name) })),
};
