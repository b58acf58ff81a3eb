/** The OpenAPI 3.1 document, made from the routes and the schemas they are validated with. */
import {
  errorTable,
  type JsonSchema,
  PROBLEM_MEDIA_TYPE,
  problemSchema,
} from "@kvcluster/protocol";
import { conditionParameters } from "./parameter-docs.ts";
import type { Route, RouteDoc } from "./route.ts";

type Json = { readonly [name: string]: unknown };

function reference(name: string): Json {
  return { $ref: `#/components/schemas/${name}` };
}

/** Within `$defs`, parts refer to each other by their ids. */
function toComponent(part: unknown): JsonSchema<unknown> {
  return JSON.parse(JSON.stringify(part), (name, value: unknown) => {
    if (name === "$id") return undefined;
    return name === "$ref" ? `#/components/schemas/${value}` : value;
  });
}

/** Schemas with a title become components; others stay where they are. */
class Components {
  readonly #schemas = new Map<string, JsonSchema<unknown>>();

  place(schema: JsonSchema<unknown>): Json {
    const title: unknown = Reflect.get(schema, "title");
    if (typeof title !== "string") return { ...schema };
    const parts: unknown = Reflect.get(schema, "$defs");
    if (typeof parts === "object" && parts !== null) {
      // Of a schema that contains itself.
      for (const [name, part] of Object.entries(parts)) this.#schemas.set(name, toComponent(part));
      return reference(title);
    }
    this.#schemas.set(title, schema);
    return reference(title);
  }

  all(): Json {
    const names = [...this.#schemas.keys()].sort();
    return Object.fromEntries(names.map((name) => [name, this.#schemas.get(name)]));
  }
}

type Content = RouteDoc["responses"][number];

function contentOf(what: Content, components: Components): Json {
  switch (what) {
    case "none":
      return {};
    case "bytes":
      return {
        content: { "application/octet-stream": { schema: { type: "string", format: "binary" } } },
      };
    case "text":
      return { content: { "text/plain": { schema: { type: "string" } } } };
    default:
      return { content: { "application/json": { schema: components.place(what) } } };
  }
}

function reasonOf(status: string): string {
  return status.startsWith("2") ? "Done" : "See the schema";
}

function parametersOf({ doc, conditions }: Route): Json[] {
  const conditional = conditions.map((header) => conditionParameters[header]);
  return [...(doc.parameters ?? []), ...conditional].map(
    ({ name, in: place, description, type }) => ({
      name,
      in: place,
      description,
      required: place === "path",
      schema: { type },
    }),
  );
}

/** `GET /v1/cluster/members/{id}` → `getV1ClusterMembersId`. */
function operationId({ method, path }: Route): string {
  const words = path.split(/[^a-zA-Z0-9]+/).filter((word) => word !== "");
  const capital = words.map((word) => word.charAt(0).toUpperCase() + word.slice(1));
  return method.toLowerCase() + capital.join("");
}

function needOf({ access, method }: Route): string {
  return access === "token" && method === "GET"
    ? "Needs a token that grants anything at all."
    : access === "token"
      ? "Needs `read` for all that it reads and `write` for all that it changes, in every branch."
      : `Needs the verb \`${access}\`.`;
}

function operationOf(route: Route, components: Components): Json {
  const { doc, access } = route;
  const responses = Object.entries(doc.responses).map(([status, what]) => [
    status,
    { description: reasonOf(status), ...contentOf(what, components) },
  ]);
  const body =
    doc.requestBody === undefined
      ? {}
      : { requestBody: { required: true, ...contentOf(doc.requestBody, components) } };
  return {
    operationId: operationId(route),
    summary: doc.summary,
    ...(access === "public" ? { security: [] } : { description: needOf(route) }),
    parameters: parametersOf(route),
    ...body,
    responses: {
      ...Object.fromEntries(responses),
      default: { $ref: "#/components/responses/Problem" },
    },
  };
}

function codes(): string {
  return Object.entries(errorTable)
    .map(([code, { status }]) => `\`${code}\` ${status}`)
    .join(", ");
}

/** The document as JSON text. */
export function renderOpenApi(routes: readonly Route[], version: string): string {
  const components = new Components();
  const problem = components.place(problemSchema);
  const paths: Record<string, Record<string, Json>> = {};
  for (const route of routes) {
    const path = paths[route.path] ?? {};
    path[route.method.toLowerCase()] = operationOf(route, components);
    paths[route.path] = path;
  }
  const document = {
    openapi: "3.1.0",
    info: {
      title: "KVCluster",
      version,
      description: "A strongly consistent, encrypted, Raft-replicated key-value store.",
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    servers: [{ url: "/" }],
    security: [{ token: [] }],
    paths,
    components: {
      securitySchemes: { token: { type: "http", scheme: "bearer", bearerFormat: "JWT" } },
      responses: {
        Problem: {
          description: `A problem document. Codes: ${codes()}`,
          content: { [PROBLEM_MEDIA_TYPE]: { schema: problem } },
        },
      },
      schemas: components.all(),
    },
  };
  return JSON.stringify(document);
}
