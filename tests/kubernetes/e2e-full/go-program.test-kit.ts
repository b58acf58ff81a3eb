/** Programs of this directory that are made of other projects' Go packages. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildOnce, cache, go } from "../../conformance/go-tests.ts";

/** Builds a Go program. @param requirement a module and its version. @returns its path */
export function buildProgram(name: string, requirement: string): string {
  const source = readFileSync(join(import.meta.dirname, `${name}.go`), "utf8");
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
