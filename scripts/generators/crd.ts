/** Generates the files in crds/ from the schemas of the resources. */
import { stringify } from "yaml";
import {
  type JsonObject,
  kvClusterCrd,
  kvRestoreCrd,
  kvUserCrd,
} from "../../operator/src/model/index.ts";
import type { Generator } from "../generator.ts";

const ORIGIN = "# Made by scripts/generators/crd.ts from operator/src/model/api. Do not edit.\n";

export function crdText(crd: JsonObject): string {
  return ORIGIN + stringify(crd, { lineWidth: 100, aliasDuplicateObjects: false });
}

export const generator: Generator = {
  name: "crd",
  generate: () => [
    { path: "crds/kvclusters.kvcluster.io.yaml", content: crdText(kvClusterCrd) },
    { path: "crds/kvrestores.kvcluster.io.yaml", content: crdText(kvRestoreCrd) },
    { path: "crds/kvusers.kvcluster.io.yaml", content: crdText(kvUserCrd) },
  ],
};
