/** Who may do what: the caller itself, and for administrators everybody. */
import {
  accessResponseSchema,
  accessRulesSchema,
  type Claims,
  claimsSchema,
  verbs,
} from "@kvcluster/protocol";
import { Compile } from "typebox/compile";
import { type AccessQuestion, ApiError } from "../../../service/index.ts";
import { timeoutParameters } from "../parameter-docs.ts";
import type { Query } from "../request/query.ts";
import { type Call, jsonResponse, type Route } from "../route.ts";

const claimsValidator = Compile(claimsSchema);

function isClaims(document: unknown): document is Claims {
  return claimsValidator.Check(document);
}

function parseClaims(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function readClaims(query: Query): Claims | null {
  const text = query.text("as");
  if (text === null) return null;
  const claims = parseClaims(text);
  if (isClaims(claims)) return claims;
  throw new ApiError("INVALID_PARAMETER", 'parameter as must be claims: {"iss":"…","sub":"…"}');
}

function readQuestion(query: Query): AccessQuestion {
  const key = query.key("key");
  const as = readClaims(query);
  if (!query.has("verb")) {
    if (key === null) return { deed: null, as };
    throw new ApiError("INVALID_PARAMETER", "parameter key needs verb");
  }
  const verb = query.choice("verb", verbs);
  if ((key === null) === (verb === "admin")) return { deed: { verb, key: key ?? noKey }, as };
  const rule = verb === "admin" ? "admin isn't bound to a key" : `${verb} needs parameter key`;
  throw new ApiError("INVALID_PARAMETER", rule);
}

const noKey = new Uint8Array(0);

const common = { method: "GET", body: "none", mutates: false, conditions: [] } as const;

export const accessRoutes: readonly Route[] = [
  {
    ...common,
    path: "/v1/access",
    access: "token",
    query: [],
    doc: {
      summary: "What the token of this request may do",
      parameters: timeoutParameters,
      responses: { 200: accessResponseSchema },
    },
    respond: async ({ caller, service }: Call) => jsonResponse(service.gate.accessOf(caller)),
  },
  {
    ...common,
    path: "/v1/access/rules",
    access: "admin",
    query: ["verb", "key", "as"],
    doc: {
      summary: "The policies and keys that this node has in force, or those that allow something",
      parameters: [
        {
          name: "verb",
          in: "query",
          description: "Only what allows `read` or `write` of a key, or `admin`",
          type: "string",
        },
        { name: "key", in: "query", description: "The key to read or write", type: "string" },
        {
          name: "as",
          in: "query",
          description:
            'Only what matches a token with these claims: `{"iss":"…","sub":"…"}`. ' +
            "`iss` may be left out if all policies have the same",
          type: "string",
        },
        ...timeoutParameters,
      ],
      responses: { 200: accessRulesSchema },
    },
    respond: async ({ caller, service, query }: Call) => {
      const rules = service.gate.accessRules(caller, readQuestion(query));
      return jsonResponse({ ...rules, quotas: service.quotas.inForce });
    },
  },
];
