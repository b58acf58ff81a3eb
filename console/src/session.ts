/**
 * Who uses the console, and what they may do. The token stays in this tab: it's gone when the tab
 * is closed, and no other site can send it. A session that ends leaves the address as it is, so
 * that signing in leads back to it.
 */
import { KVClientError } from "@kvcluster/client/browser";
import type { AccessResponse, Grant, SignInIssuer, Verb } from "@kvcluster/protocol";
import { type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { messageOf } from "./api/error-message.ts";
import { fetchJson, onTokenRejected, setToken } from "./api/request.ts";
import { HOME, navigate } from "./route.ts";

/** True when a verb is granted on any key at all; `admin` counts for the whole cluster only. */
function grantsVerb(grants: readonly Grant[], verb: Verb): boolean {
  return grants.some(
    ({ prefix, verbs }) => verbs.includes(verb) && (verb !== "admin" || prefix === ""),
  );
}

const TOKEN_NAME = "kvcluster.token";
/** What an identity provider's response needs. It's of no use to others, and used once. */
const ATTEMPT_NAME = "kvcluster.attempt";

export type Session =
  /** The page has just begun. */
  | { readonly type: "opening" }
  /**
   * @param why the last session ended, or the last attempt failed; null: there was no attempt yet
   */
  | { readonly type: "signedOut"; readonly why: string | null }
  | { readonly type: "signedIn"; readonly access: AccessResponse };

const current: Signal<Session> = signal({ type: "opening" });
export const session: ReadonlySignal<Session> = current;

/** Whether the person may do something on any key at all; `admin`: to the cluster. */
export function may(verb: Verb): boolean {
  const { value } = current;
  return value.type === "signedIn" && grantsVerb(value.access.grants, verb);
}

/** Tries a token and keeps it if it's good. */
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

/** Forgets the token. @param why to be shown above the form */
export function endSession(why: string | null): void {
  setToken(null);
  sessionStorage.removeItem(TOKEN_NAME);
  current.value = { type: "signedOut", why };
}

const CODE_ELSEWHERE =
  "This link signs in only at the address that `make run` printed. Here, use a token.";

/** `make run` shows a link with a code that its balancer exchanges for a token, once. */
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

/** The browser leaves for the identity provider, and comes back to the same page. */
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
    // The user can try again, after coming back or if the browser didn't leave.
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

/** Takes the code of the address, or the token that this tab already has. */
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
    // The code works once and must not stay in the browser's history.
    history.replaceState(null, "", `${location.pathname}${location.search}`);
    await exchangeCode(code);
    return;
  }
  const token = sessionStorage.getItem(TOKEN_NAME);
  if (token === null) endSession(null);
  else await signIn(token);
}
