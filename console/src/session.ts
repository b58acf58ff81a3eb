/**
 * The console's user and their permissions. The token is kept only in this tab, so it's gone when
 * the tab closes and no other site can send it. When a session ends, the URL stays, so that signing
 * in returns to the same page.
 */
import { KVClientError } from "@kvcluster/client/browser";
import {
  type AccessResponse,
  type Grant,
  type LoginRequest,
  type LoginResponse,
  type SignInIssuer,
  USER_ISSUER,
  type Verb,
} from "@kvcluster/protocol";
import { type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { messageOf } from "./api/error-message.ts";
import { fetchJson, onTokenRejected, setToken } from "./api/request.ts";
import { HOME, navigate } from "./route.ts";

/** Whether the user has a permission on any key or, for `admin`, on the whole cluster. */
function grantsVerb(grants: readonly Grant[], verb: Verb): boolean {
  return grants.some(
    ({ prefix, verbs }) => verbs.includes(verb) && (verb !== "admin" || prefix === ""),
  );
}

const TOKEN_NAME = "kvcluster.token";
/** The browser storage key for the one-time state of a sign-in that is in progress. */
const ATTEMPT_NAME = "kvcluster.attempt";

export type Session =
  /** The page has just loaded, and the session isn't known yet. */
  | { readonly type: "opening" }
  /** The user is signed out. `why` explains the last sign-out or failed attempt, if any. */
  | { readonly type: "signedOut"; readonly why: string | null }
  | { readonly type: "signedIn"; readonly access: AccessResponse };

const current: Signal<Session> = signal({ type: "opening" });
export const session: ReadonlySignal<Session> = current;

/** Reports whether the user has a verb on any key or, for `admin`, on the cluster. */
export function may(verb: Verb): boolean {
  const { value } = current;
  return value.type === "signedIn" && grantsVerb(value.access.grants, verb);
}

/** Signs in with a token, and stores it if the node accepts it. */
export async function signIn(token: string): Promise<void> {
  setToken(token);
  try {
    const access = await fetchJson<AccessResponse>("/v1/access");
    sessionStorage.setItem(TOKEN_NAME, token);
    sessionStorage.removeItem(ATTEMPT_NAME);
    current.value = { type: "signedIn", access };
  } catch (error) {
    endSession(messageOf(error));
  }
}

/** Signs in as one of the store's users. Only the token is kept, and every request renews it. */
export async function logIn(json: LoginRequest): Promise<void> {
  try {
    const { token } = await fetchJson<LoginResponse>("/v1/login", { method: "POST", json });
    await signIn(token);
  } catch (error) {
    endSession(messageOf(error));
  }
}

/** Returns the name of the store's user who is signed in, or null for any other token. */
export function ownUser(): string | null {
  const access = current.value.type === "signedIn" ? current.value.access : null;
  return access?.issuer === USER_ISSUER ? access.subject : null;
}

/**
 * Discards the token.
 * @param why the message to show above the sign-in form
 */
export function endSession(why: string | null): void {
  setToken(null);
  sessionStorage.removeItem(TOKEN_NAME);
  current.value = { type: "signedOut", why };
}

const CODE_ELSEWHERE =
  "This link signs in only at the address that `make run` printed. Here, use a token.";

/** Signs in by exchanging the one-time code from the link that `make run` prints for a token. */
async function exchangeCode(code: string): Promise<void> {
  try {
    const { token } = await fetchJson<{ readonly token: string }>("/balancer/sign-in", {
      method: "POST",
      json: { code },
    });
    await signIn(token);
  } catch (error) {
    const isElsewhere = error instanceof KVClientError && error.status === 404;
    endSession(isElsewhere ? CODE_ELSEWHERE : messageOf(error));
  }
}

const leaving: Signal<string | null> = signal(null);
/** Name of the identity provider that the browser is about to go to. */
export const leavingFor: ReadonlySignal<string | null> = leaving;

/** Redirects the browser to the identity provider, which sends it back to the same page. */
export async function signInAt(issuer: SignInIssuer): Promise<void> {
  leaving.value = issuer.name;
  try {
    const { beginSignIn } = await import("./api/provider.ts");
    const wanted = `${location.pathname}${location.search}`;
    const { url, attempt } = await beginSignIn(issuer, wanted);
    sessionStorage.setItem(ATTEMPT_NAME, attempt);
    location.assign(url);
  } catch (error) {
    endSession(messageOf(error));
  } finally {
    // Clear the "redirecting" state, so that the user can try to sign in again.
    leaving.value = null;
  }
}

async function comeBack(attempt: string, response: URLSearchParams): Promise<void> {
  try {
    const { endSignIn } = await import("./api/provider.ts");
    const { token, wanted } = await endSignIn(attempt, response);
    navigate(wanted, { replace: true });
    await signIn(token);
  } catch (error) {
    endSession(messageOf(error));
  }
}

/** Starts the session from the sign-in code in the URL, or from this tab's stored token. */
export async function begin(): Promise<void> {
  onTokenRejected(endSession);
  const response = new URLSearchParams(location.search);
  if (response.has("state")) {
    const attempt = sessionStorage.getItem(ATTEMPT_NAME);
    sessionStorage.removeItem(ATTEMPT_NAME);
    // The code must not stay in the browser's history, even if this tab didn't request it.
    navigate(HOME, { replace: true });
    if (attempt !== null) return await comeBack(attempt, response);
  }
  const code = new URLSearchParams(location.hash.slice(1)).get("code");
  if (code !== null) {
    // Remove the one-time sign-in code from the URL, so it isn't kept in the browser's history.
    history.replaceState(null, "", `${location.pathname}${location.search}`);
    await exchangeCode(code);
    return;
  }
  const token = sessionStorage.getItem(TOKEN_NAME);
  if (token === null) endSession(null);
  else await signIn(token);
}
