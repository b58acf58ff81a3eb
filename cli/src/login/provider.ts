/**
 * Signs users in at an OpenID provider with a code that they enter in any browser (RFC 8628), and
 * renews their tokens without interaction. This is the only file that uses OAuth.
 */

import { KVClientError, pause } from "@kvcluster/client/internal";
import { signInScopes } from "@kvcluster/protocol";
import * as oauth from "oauth4webapi";

export interface Registration {
  /** The `iss` claim of the provider's tokens, and the base URL of its discovery document. */
  readonly issuer: string;
  /** The OAuth client ID of `kv`, and the audience of its ID tokens. */
  readonly clientId: string;
  /** OAuth scopes, separated by commas or spaces. If omitted, `signInScopes` picks defaults. */
  readonly scopes?: string;
}

export interface Tokens {
  /** The ID token, which is sent to the nodes. */
  readonly idToken: string;
  /** The refresh token. Null if the provider issues none, so that users must sign in again. */
  readonly refreshToken: string | null;
}

export interface DeviceCode {
  readonly url: string;
  readonly code: string;
}

/** Time limit for each response of the provider. */
const RESPONSE_MS = 15_000;
const SECOND_MS = 1_000;
/** RFC 8628 §3.5: the polling interval, and its increase after "slow_down". */
const INTERVAL_SECONDS = 5;

const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|\[::1\])$/;

interface RequestOptions {
  readonly signal: AbortSignal;
  readonly [oauth.allowInsecureRequests]: boolean;
}

function requestOptions({ issuer }: Registration): RequestOptions {
  return {
    signal: AbortSignal.timeout(RESPONSE_MS),
    // Plain HTTP is allowed only on loopback, because tokens must not cross a network in clear.
    [oauth.allowInsecureRequests]: LOOPBACK.test(URL.parse(issuer)?.hostname ?? ""),
  };
}

const advice: Readonly<Record<string, string>> = {
  access_denied: "the sign-in was declined",
  expired_token: "the code has expired; run kv login again",
  invalid_client: "the provider doesn't know this client ID",
  invalid_grant: "the provider has ended this sign-in; run kv login again",
  invalid_scope: "the provider rejects a scope; name those that it allows with --scopes",
  unauthorized_client: "the provider doesn't allow the device flow for this client ID",
};

function explain(error: unknown, { issuer, clientId }: Registration): KVClientError {
  if (error instanceof KVClientError) return error;
  const failure = error instanceof Error ? error : new Error(String(error));
  const cause = failure.cause instanceof Error ? failure.cause : failure;
  const why =
    failure instanceof oauth.ResponseBodyError
      ? (advice[failure.error] ?? failure.error_description ?? failure.error)
      : cause.message || String(Reflect.get(cause, "code"));
  const message = `signing in at ${issuer} as client ${clientId}: ${why}`;
  return new KVClientError("CREDENTIALS", { message, cause: error });
}

async function discover(registration: Registration): Promise<oauth.AuthorizationServer> {
  const issuer = URL.parse(registration.issuer);
  if (issuer === null) throw new Error("the issuer isn't a URL");
  const response = await oauth.discoveryRequest(issuer, requestOptions(registration));
  return await oauth.processDiscoveryResponse(issuer, response);
}

function clientOf({ clientId }: Registration): oauth.Client {
  return { client_id: clientId };
}

function tokensOf(response: oauth.TokenEndpointResponse, before: Tokens | null): Tokens {
  const { id_token: idToken, refresh_token: refreshToken = before?.refreshToken ?? null } =
    response;
  if (idToken !== undefined) return { idToken, refreshToken };
  throw new Error("the provider returned no ID token");
}

/** Requests an OAuth device code, without the default scopes if the provider denies them. */
async function requestCode(
  server: oauth.AuthorizationServer,
  registration: Registration,
): Promise<oauth.DeviceAuthorizationResponse> {
  const client = clientOf(registration);
  const supported = server.scopes_supported;
  // Most providers need `offline_access` for a refresh token, but some reject unknown scopes.
  const offline = (supported?.includes("offline_access") ?? true) ? ["offline_access"] : [];
  const chosen = registration.scopes?.match(/[^\s,]+/g) ?? undefined;
  const scopes = [...signInScopes(supported, chosen)];
  for (;;) {
    const response = await oauth.deviceAuthorizationRequest(
      server,
      client,
      oauth.None(),
      { scope: [...new Set([...scopes, ...offline])].join(" ") },
      requestOptions(registration),
    );
    try {
      return await oauth.processDeviceAuthorizationResponse(server, client, response);
    } catch (error) {
      const isScope = error instanceof oauth.ResponseBodyError && error.error === "invalid_scope";
      if (!isScope || chosen !== undefined || scopes.length === 1) throw error;
      scopes.pop();
    }
  }
}

/** Polls the provider once. Returns the tokens, or the reason to keep waiting. */
async function pollTokens(
  server: oauth.AuthorizationServer,
  registration: Registration,
  deviceCode: string,
): Promise<oauth.TokenEndpointResponse | "authorization_pending" | "slow_down"> {
  const client = clientOf(registration);
  const response = await oauth.deviceCodeGrantRequest(
    server,
    client,
    oauth.None(),
    deviceCode,
    requestOptions(registration),
  );
  try {
    return await oauth.processDeviceCodeResponse(server, client, response);
  } catch (error) {
    const code = error instanceof oauth.ResponseBodyError ? error.error : "";
    if (code === "authorization_pending" || code === "slow_down") return code;
    throw error;
  }
}

/**
 * Waits until the user has entered the code, the code expires or the signal fires.
 * @throws KVClientError CREDENTIALS with a readable message
 */
export async function signIn(
  registration: Registration,
  show: (code: DeviceCode) => Promise<void>,
  signal: AbortSignal,
): Promise<Tokens> {
  try {
    const server = await discover(registration);
    const device = await requestCode(server, registration);
    const { verification_uri: url, verification_uri_complete: complete = url } = device;
    await show({ url: complete, code: device.user_code });
    let interval = device.interval ?? INTERVAL_SECONDS;
    for (;;) {
      await pause(interval * SECOND_MS, signal);
      signal.throwIfAborted();
      const response = await pollTokens(server, registration, device.device_code);
      if (response === "slow_down") interval += INTERVAL_SECONDS;
      else if (response !== "authorization_pending") return tokensOf(response, null);
    }
  } catch (error) {
    throw explain(error, registration);
  }
}

/**
 * Renews a sign-in with its OAuth refresh token.
 * @throws KVClientError CREDENTIALS
 */
export async function renew(registration: Registration, before: Tokens): Promise<Tokens> {
  try {
    const { refreshToken } = before;
    if (refreshToken === null) throw new Error("the sign-in has expired; run kv login again");
    const server = await discover(registration);
    const client = clientOf(registration);
    const response = await oauth.refreshTokenGrantRequest(
      server,
      client,
      oauth.None(),
      refreshToken,
      requestOptions(registration),
    );
    return tokensOf(await oauth.processRefreshTokenResponse(server, client, response), before);
  } catch (error) {
    throw explain(error, registration);
  }
}

/**
 * Revokes the sign-in at the provider, if possible.
 * @throws KVClientError CREDENTIALS
 */
export async function revoke(registration: Registration, { refreshToken }: Tokens): Promise<void> {
  try {
    const server = await discover(registration);
    if (refreshToken === null || server.revocation_endpoint === undefined) return;
    const response = await oauth.revocationRequest(
      server,
      clientOf(registration),
      oauth.None(),
      refreshToken,
      requestOptions(registration),
    );
    await oauth.processRevocationResponse(response);
  } catch (error) {
    throw explain(error, registration);
  }
}
