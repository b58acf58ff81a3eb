/** Writes the software bill of materials (CycloneDX), which npm generates offline. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");

/** Returns a reproducible bill of materials, without npm's time, serial number and directory. */
export function billOfMaterials(): string {
  const args = ["sbom", "--sbom-format=cyclonedx", "--omit=dev", "--loglevel=error"];
  const bill = JSON.parse(execFileSync("npm", args, { cwd: root, encoding: "utf8" }));
  delete bill.serialNumber;
  delete bill.metadata.timestamp;
  bill.metadata.component.name = "kvcluster";
  return `${JSON.stringify(bill, null, 2)}\n`;
}

if (import.meta.main) {
  const path = "dist/sbom.cdx.json";
  mkdirSync(join(root, "dist"), { recursive: true });
  writeFileSync(join(root, path), billOfMaterials());
  console.log(path);
}
