/** Programs of this folder that are made of other projects' Go packages. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildOnce, cache, go } from "../../conformance/go-tests.ts";

/** @param requirement a module and its version. @returns the program's path */
export function buildProgram(name: string, requirement: string): string {
  const source = readFileSync(join(import.meta.dirname, `${name}.go`), "utf8");
  return buildOnce(name, requirement + source, (program) => {
    const folder = join(cache, name);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "main.go"), source);
    writeFileSync(join(folder, "go.mod"), `module ${name}\n\ngo 1.26\n\nrequire ${requirement}\n`);
    go(["build", "-mod=mod", "-o", program, "."], folder);
  });
}
