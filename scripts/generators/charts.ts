/**
 * Generates the charts' files that derive from the CRD, the reference of the operator chart's
 * values, its alerts, and the manifests that are rendered from it.
 */
import { stringify } from "yaml";
import {
  kvClusterCrd,
  kvRestoreCrd,
  kvUserCrd,
  operatorRuleGroups,
} from "../../operator/src/model/index.ts";
import { definitionTemplate } from "../charts/definition-template.ts";
import { chartManifests } from "../charts/manifests.ts";
import { valuesReference } from "../charts/values-reference.ts";
import { valuesSchema } from "../charts/values-schema.ts";
import type { GeneratedFile, Generator } from "../generator.ts";
import { crdText } from "./crd.ts";

/** The groups of the operator's own PrometheusRule. */
function alerts(): string {
  return (
    "# Made by scripts/generators/charts.ts from the operator's alerts. Do not edit.\n" +
    stringify({ groups: operatorRuleGroups }, { lineWidth: 100, aliasDuplicateObjects: false })
  );
}

export const generator: Generator = {
  name: "charts",
  generate: () => {
    const text = crdText(kvClusterCrd);
    const parts: readonly GeneratedFile[] = [
      {
        path: "charts/kvcluster-operator/templates/definition.yaml",
        content: definitionTemplate(text),
      },
      {
        path: "charts/kvcluster-operator/templates/definition-restore.yaml",
        content: definitionTemplate(crdText(kvRestoreCrd)),
      },
      {
        path: "charts/kvcluster-operator/templates/definition-user.yaml",
        content: definitionTemplate(crdText(kvUserCrd)),
      },
      { path: "charts/kvcluster/values.schema.json", content: valuesSchema(text) },
      { path: "charts/kvcluster-operator/files/alerts.yaml", content: alerts() },
    ];
    return [
      ...parts,
      { path: "docs/reference/chart-operator.md", content: valuesReference() },
      ...chartManifests(parts),
    ];
  },
};
