/** The sign-in form. The requested page stays in the URL, and opens after the sign-in. */

import type { SignInIssuer } from "@kvcluster/protocol";
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { fetchJson } from "../api/request.ts";
import { HOME } from "../route.ts";
import { leavingFor, logIn, signIn, signInAt } from "../session.ts";
import { Brand } from "./header.tsx";

/** Identity providers that the cluster's configuration names. */
function Issuers(): JSX.Element | null {
  const issuers = useSignal<readonly SignInIssuer[]>([]);
  useEffect(() => {
    fetchJson<readonly SignInIssuer[]>(`${HOME}/issuers.json`).then(
      (found) => {
        issuers.value = found;
      },
      // If the providers can't be fetched, the user can still sign in with a token.
      () => undefined,
    );
  }, [issuers]);
  if (issuers.value.length === 0) return null;
  return (
    <div class="issuers">
      {issuers.value.map((issuer) => (
        <button
          key={issuer.name}
          type="button"
          class="btn primary"
          disabled={leavingFor.value !== null}
          onClick={() => void signInAt(issuer)}
        >
          {leavingFor.value === issuer.name ? "One moment…" : `Sign in with ${issuer.name}`}
        </button>
      ))}
      <p class="or">or</p>
    </div>
  );
}

function PasswordForm(): JSX.Element {
  const isBusy = useSignal(false);
  const submit = async (fields: FormData): Promise<void> => {
    isBusy.value = true;
    await logIn({ name: String(fields.get("name")), password: String(fields.get("password")) });
    isBusy.value = false;
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        void submit(new FormData(event.currentTarget));
      }}
    >
      <label for="name">User name</label>
      <input
        id="name"
        name="name"
        class="field"
        autocomplete="username"
        autocapitalize="off"
        required
      />
      <label for="password">Password</label>
      <input
        id="password"
        name="password"
        class="field"
        type="password"
        autocomplete="current-password"
        required
      />
      <button type="submit" class="btn primary" disabled={isBusy.value}>
        {isBusy.value ? "Signing in…" : "Sign in"}
      </button>
      {isSecureContext ? null : (
        <p class="bad">This page doesn’t use HTTPS, so the password is sent unencrypted.</p>
      )}
    </form>
  );
}

export function SignIn({ why }: { why: string | null }): JSX.Element {
  const token = useSignal("");
  const isBusy = useSignal(false);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    isBusy.value = true;
    await signIn(token.value.trim());
    isBusy.value = false;
  };
  return (
    <main class="sign-in">
      <Brand />
      <h1>Sign in</h1>
      <p role="alert" class={why === null ? "" : "bad"}>
        {why}
      </p>
      <Issuers />
      <PasswordForm />
      <p class="or">or</p>
      <form onSubmit={(event) => void submit(event)}>
        <label for="token">Token</label>
        <input
          id="token"
          class="field"
          type="password"
          autocomplete="off"
          required
          value={token.value}
          onInput={(event) => {
            token.value = event.currentTarget.value;
          }}
        />
        <button type="submit" class="btn" disabled={isBusy.value}>
          {isBusy.value ? "Signing in…" : "Use token"}
        </button>
      </form>
      <p class="note">
        Use any token that the cluster accepts: your own, or one from your identity provider or
        Kubernetes (<code>kubectl create token NAME --audience NAMESPACE/STORE</code>).{" "}
        <code>make run</code> and <code>kubectl kv console STORE</code> print a link that signs you
        in. The token stays in this tab.
      </p>
    </main>
  );
}
