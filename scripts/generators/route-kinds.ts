/** Tells the operator's dashboard and alerts which routes have which kind, as the methods declare. */
import type { RequestKind } from "@kvcluster/protocol";
import { etcdMethods } from "../../node/src/api/etcd/index.ts";
import { withReflection } from "../../node/src/api/grpc/reflection.ts";
import { apiRoutes } from "../../node/src/api/http/create.ts";
import type { Generator } from "../generator.ts";

const methods = [
  ...apiRoutes,
  ...Object.entries(withReflection(etcdMethods)).map(([path, { kind }]) => ({ path, kind })),
];

function declare(name: string, ...kinds: readonly RequestKind[]): string {
  const paths = new Set(methods.filter(({ kind }) => kinds.includes(kind)).map(({ path }) => path));
  const items = [...paths].sort().map((path) => `  "${path}",\n`);
  return `/** The routes that have a method of the kind ${kinds.join(" or ")}. */
export const ${name}: readonly string[] = [\n${items.join("")}];\n`;
}

export const generator: Generator = {
  name: "the routes of each kind",
  generate: () => [
    {
      path: "operator/src/model/desired/monitoring/route-kinds.ts",
      content: [
        "/** The values of the metrics' label `route`. Written by `make generate`: don't edit it. */\n",
        declare("readRoutes", "read", "list"),
        declare("writeRoutes", "write", "transaction"),
      ].join("\n"),
    },
  ],
};
