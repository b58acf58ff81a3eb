/** Exchanges a user's password for a token, at any endpoint. */
import { type LoginRequest, type LoginResponse, loginResponseSchema } from "@kvcluster/protocol";
import { KVClientError } from "./errors.ts";
import { decoderOf } from "./http/decode-response.ts";
import type { Requester } from "./requester.ts";

const decodeLogin = decoderOf(loginResponseSchema);

/**
 * A login changes nothing, so it's retried like a read.
 * @throws KVClientError LOGIN_FAILED
 */
export async function logIn(requester: Requester, request: LoginRequest): Promise<LoginResponse> {
  const { body } = await requester.send({
    kind: "read",
    method: "POST",
    path: "/v1/login",
    isLogin: true,
    headers: { "content-type": "application/json" },
    body: new TextEncoder().encode(JSON.stringify(request)),
  });
  const response = decodeLogin(body);
  if (response !== null) return response;
  throw new KVClientError("BAD_RESPONSE", { message: "the response to a login has no token" });
}
