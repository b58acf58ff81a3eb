/**
 * Writes the command that makes a token with a limited lifetime. Nodes don't issue tokens to
 * clients: otherwise a stolen token could renew itself forever.
 */
import type { KeyInForce } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { CopyButton } from "../../components/copy-button.tsx";
import { Dialog } from "../../components/dialog.tsx";
import { Field } from "../../components/field.tsx";

/** Quotes a text as one shell word. */
function quote(text: string): string {
  return /^[\w,./:@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

const labels = [
  ["subject", "Subject"],
  ["verbs", "Verbs (read,write,admin)"],
  ["ttl", "Lifetime"],
  ["prefix", "Prefix (empty: all keys)"],
] as const;

function TokenDialog({
  signer,
  onClose,
}: {
  signer: KeyInForce;
  onClose: () => void;
}): JSX.Element {
  const [flags, setFlags] = useState({ subject: "app", verbs: "read", ttl: "1h", prefix: "app/" });
  const [audience = ""] = signer.audiences;
  const words = Object.entries({ ...flags, issuer: signer.issuer, audience })
    .filter(([name, value]) => name !== "prefix" || value !== "")
    .map(([name, value]) => `--${name} ${quote(value)}`);
  const command = `kv token ${words.join(" ")} --secret-file FILE`;
  return (
    <Dialog title="Create a token" onClose={onClose}>
      <ol class="steps">
        <li>
          Choose what it allows, and for how long.
          <div class="fields">
            {labels.map(([name, label]) => (
              <Field
                key={name}
                label={label}
                value={flags[name]}
                onChange={(value) => setFlags({ ...flags, [name]: value })}
              />
            ))}
          </div>
        </li>
        <li>
          Sign it with the cluster’s secret. <code>make run</code> stores the secret in{" "}
          <code>.data/secrets/jwt-secret</code>.<code class="command">{command}</code>
          {isSecureContext ? <CopyButton text={command}>Copy command</CopyButton> : null}
        </li>
      </ol>
    </Dialog>
  );
}

export function NewToken({ keys }: { keys: readonly KeyInForce[] }): JSX.Element | null {
  const [isOpen, setOpen] = useState(false);
  const signer = keys.find(
    ({ algorithm, grants }) => algorithm === "HS256" && grants === "trusted",
  );
  if (signer === undefined) return null;
  return (
    <div class="new-token">
      <button type="button" class="btn" onClick={() => setOpen(true)}>
        New token…
      </button>
      {isOpen ? <TokenDialog signer={signer} onClose={() => setOpen(false)} /> : null}
    </div>
  );
}
