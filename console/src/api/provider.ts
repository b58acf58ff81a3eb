/**
 * Signs users in at an OpenID provider. The browser is redirected there and returns with a code,
 * which only the page that requested it can exchange for a token (PKCE, RFC 7636). This is the only
 * file of the console that uses OAuth.
 */
import { type SignInIssuer, signInScopes } from "@kvcluster/protocol";
import * as oauth from "oauth4webapi";
import { HOME } from "../route.ts";
import { decodeJson } from "./decode-response.ts";

/** The state of a sign-in that is kept until the browser returns from the provider. */
interface Attempt extends SignInIssuer {
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
  /** The page to open after the sign-in, with its query. */
  readonly wanted: string;
}

export interface SignedIn {
  readonly token: string;
  readonly wanted: string;
}

const RESPONSE_MS = 15_000;

function redirectUri(): string {
  return `${location.origin}${HOME}`;
}

function optionsOf({ issuer }: SignInIssuer) {
  return {
    signal: AbortSignal.timeout(RESPONSE_MS),
    // Allow an identity provider on plain HTTP. Nodes offer one only if it's on localhost.
    [oauth.allowInsecureRequests]: issuer.startsWith("http:"),
  };
}

async function discover(about: SignInIssuer): Promise<oauth.AuthorizationServer> {
  const issuer = new URL(about.issuer);
  const response = await oauth.discoveryRequest(issuer, optionsOf(about));
  return await oauth.processDiscoveryResponse(issuer, response);
}

function explain(error: unknown, { name }: SignInIssuer): Error {
  const why =
    error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError
      ? (error.error_description ?? error.error)
      : error instanceof TypeError
        ? "it doesn’t respond, or doesn’t allow requests from this page (CORS)"
        : error instanceof Error
          ? error.message
          : String(error);
  const isScope =
    error instanceof oauth.AuthorizationResponseError && error.error === "invalid_scope";
  const advice = isScope ? ". An administrator can choose the scopes with consoleScopes." : "";
  return new Error(`Signing in with ${name} failed: ${why}${advice}`, { cause: error });
}

/**
 * Starts a sign-in.
 * @returns the provider's URL, and the state to keep until the redirect
 */
export async function beginSignIn(
  about: SignInIssuer,
  wanted: string,
): Promise<{ readonly url: string; readonly attempt: string }> {
  try {
    // Without HTTPS, browsers offer no Web Crypto, and the token would be sent unencrypted.
    if (!isSecureContext) throw new Error("the address of this page must begin with https://");
    const { authorization_endpoint: endpoint, scopes_supported: supported } = await discover(about);
    if (endpoint === undefined) throw new Error("it has no authorization endpoint");
    const verifier = oauth.generateRandomCodeVerifier();
    const [state, nonce] = [oauth.generateRandomState(), oauth.generateRandomNonce()];
    const url = new URL(endpoint);
    for (const [name, value] of Object.entries({
      client_id: about.clientId,
      redirect_uri: redirectUri(),
      response_type: "code",
      scope: signInScopes(supported, about.scopes).join(" "),
      code_challenge: await oauth.calculatePKCECodeChallenge(verifier),
      code_challenge_method: "S256",
      state,
      nonce,
    })) {
      url.searchParams.set(name, value);
    }
    const attempt: Attempt = { ...about, state, nonce, verifier, wanted };
    return { url: url.href, attempt: JSON.stringify(attempt) };
  } catch (error) {
    throw explain(error, about);
  }
}

/**
 * Completes a sign-in.
 * @param reply the query with which the provider redirected back
 */
export async function endSignIn(kept: string, reply: URLSearchParams): Promise<SignedIn> {
  const attempt = decodeJson<Attempt>(kept);
  try {
    const server = await discover(attempt);
    const client = { client_id: attempt.clientId };
    const checked = oauth.validateAuthResponse(server, client, reply, attempt.state);
    const response = await oauth.authorizationCodeGrantRequest(
      server,
      client,
      oauth.None(),
      checked,
      redirectUri(),
      attempt.verifier,
      optionsOf(attempt),
    );
    const { id_token: token } = await oauth.processAuthorizationCodeResponse(
      server,
      client,
      response,
      { expectedNonce: attempt.nonce, requireIdToken: true },
    );
    if (token === undefined) throw new Error("it returned no ID token");
    return { token, wanted: attempt.wanted };
  } catch (error) {
    throw explain(error, attempt);
  }
}
