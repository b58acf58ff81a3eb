/** Test programs that are made of other projects' Go packages. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { buildOnce, cache, go } from "./conformance/go-tests.ts";

/**
 * Builds a Go file.
 * @param modules each with its version.
 * @returns the program's path
 */
export function buildProgram(file: URL, ...modules: readonly string[]): string {
  const name = basename(file.pathname, ".go");
  const source = readFileSync(file, "utf8");
  const requirement = modules.join("\nrequire ");
  return buildOnce(name, requirement + source, (program) => {
    const directory = join(cache, name);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, "main.go"), source);
    writeFileSync(
      join(directory, "go.mod"),
      `module ${name}\n\ngo 1.26\n\nrequire ${requirement}\n`,
    );
    go(["build", "-mod=mod", "-o", program, "."], directory);
  });
}
