/** Routes for logins and permissions: the caller's own and, for administrators, all rules. */
import {
  accessResponseSchema,
  accessRulesSchema,
  type Claims,
  claimsSchema,
  loginRequestSchema,
  loginResponseSchema,
  verbs,
} from "@kvcluster/protocol";
import Type from "typebox";
import { ApiError, LOGIN_BYTES_MAX, type RulesFilter } from "../../../service/index.ts";
import { validatorOf } from "../request/validation.ts";
import { binary, jsonResponse, type QueryOf, type Route, route } from "../route.ts";

const rulesParameters = {
  verb: Type.Enum(verbs, {
    type: "string",
    description: "Only rules that allow `read` or `write` of a key, or `admin`",
  }),
  key: binary("The key to read or write"),
  as: Type.String({
    description:
      'Only rules that match a token with these claims: `{"iss":"…","sub":"…"}`. ' +
      "`iss` may be omitted if all policies have the same one",
  }),
};

function isClaims(document: unknown): document is Claims {
  return validatorOf(claimsSchema).Check(document);
}

function parseClaims(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function readClaims(text: string | undefined): Claims | null {
  if (text === undefined) return null;
  const claims = parseClaims(text);
  if (isClaims(claims)) return claims;
  throw new ApiError("INVALID_PARAMETER", 'parameter as must be claims: {"iss":"…","sub":"…"}');
}

function readFilter(query: QueryOf<typeof rulesParameters>): RulesFilter {
  const { key = null, verb } = query;
  const as = readClaims(query.as);
  if (verb === undefined) {
    if (key === null) return { action: null, as };
    throw new ApiError("INVALID_PARAMETER", "parameter key needs verb");
  }
  if ((key === null) === (verb === "admin")) return { action: { verb, key: key ?? noKey }, as };
  const rule = verb === "admin" ? "admin isn't bound to a key" : `${verb} needs parameter key`;
  throw new ApiError("INVALID_PARAMETER", rule);
}

const noKey = new Uint8Array(0);

export const accessRoutes: readonly Route[] = [
  route({
    method: "POST",
    url: "/v1/login",
    kind: "admin",
    access: "public",
    mutates: false,
    isLogin: true,
    jsonBytesMax: LOGIN_BYTES_MAX,
    schema: {
      summary: "Exchange a user's password for a token",
      body: loginRequestSchema,
      response: { 200: loginResponseSchema },
    },
    handler: async ({ admitted, body }) => {
      if (admitted === undefined) throw new Error("a login was forwarded");
      const { token, ttlMs } = await admitted.logIn(body);
      return jsonResponse({ token, ttlMs }, 200, ["cache-control", "no-store"]);
    },
  }),
  route({
    method: "GET",
    url: "/v1/access",
    kind: "admin",
    access: "token",
    inNamespace: true,
    mutates: false,
    schema: {
      summary: "Get the permissions of this request's token",
      response: { 200: accessResponseSchema },
    },
    handler: async ({ context, service }) => jsonResponse(service.gate.accessOf(context)),
  }),
  route({
    method: "GET",
    url: "/v1/access/rules",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "List this node's policies and signing keys, optionally by what they allow",
      querystring: rulesParameters,
      response: { 200: accessRulesSchema },
    },
    handler: async ({ context, service, query }) => {
      const rules = service.gate.accessRules(context, readFilter(query));
      return jsonResponse({ ...rules, quotas: service.quotas.inForce });
    },
  }),
];
