/** Makes docs/reference/openapi.yaml, the contract of the HTTP API, from the routes of a node. */
import { stringify } from "yaml";
import { apiRoutes, renderOpenApi } from "../../node/src/api/http/index.ts";
import { version } from "../../node/src/server/version.ts";
import type { Generator } from "../generator.ts";

const ORIGIN = "# Made by scripts/generators/openapi.ts from node/src/api/http. Do not edit.\n";

export const generator: Generator = {
  name: "openapi",
  generate: () => {
    const document: unknown = JSON.parse(renderOpenApi(apiRoutes, version));
    const text = stringify(document, { lineWidth: 100, aliasDuplicateObjects: false });
    return [{ path: "docs/reference/openapi.yaml", content: ORIGIN + text }];
  },
};
