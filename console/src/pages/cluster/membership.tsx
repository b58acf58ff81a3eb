/** Shows how to add or remove members: through the operator, or by letting a new node join. */
import type { Operated } from "@kvcluster/client/health";
import { MEMBER_NAME_PATTERN } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { CopyButton } from "../../components/copy-button.tsx";
import { Dialog } from "../../components/dialog.tsx";
import { Field } from "../../components/field.tsx";
import { describeSpare, nextName } from "./voters.ts";

/**
 * Shows the `kv` command that adds a node. The console can't do that itself, because a browser may
 * only contact the node that served the page.
 */
function AddMember({
  names,
  scheme,
  onClose,
}: Omit<MembershipProps, "operated"> & { readonly onClose: () => void }): JSX.Element {
  const [name, setName] = useState(() => nextName(names));
  const [host, setHost] = useState("");
  const isFree = MEMBER_NAME_PATTERN.test(name) && !names.includes(name);
  const shown = /^[\w.-]+$/.test(host) ? host : "HOST";
  const command = `kv members add ${isFree ? name : "NAME"} ${shown}:5100 ${scheme}//${shown}:5000`;
  return (
    <Dialog title="Add a member" onClose={onClose}>
      <ol class="steps">
        <li>
          Start a node with an empty data directory and the cluster’s secrets.
          <div class="fields">
            <Field label="Name" value={name} onChange={setName} />
            <Field label="Host" value={host} onChange={setHost} />
          </div>
        </li>
        <li>
          Add it to the cluster:
          <code class="command">{command}</code>
          {isSecureContext ? <CopyButton text={command}>Copy command</CopyButton> : null}
        </li>
        <li>
          It joins as a learner and becomes a voter once it has caught up.{" "}
          {describeSpare(names.length + 1)}
        </li>
      </ol>
    </Dialog>
  );
}

export interface MembershipProps {
  readonly operated: Operated | null;
  readonly names: readonly string[];
  /** The URL scheme with which clients reach the members, such as `https:`. */
  readonly scheme: string;
}

export function Membership({ operated, names, scheme }: MembershipProps): JSX.Element {
  const [isAdding, setAdding] = useState(false);
  if (operated === null) {
    return (
      <p class="membership">
        <button type="button" class="btn" onClick={() => setAdding(true)}>
          Add a member…
        </button>
        {isAdding ? <AddMember {...{ names, scheme }} onClose={() => setAdding(false)} /> : null}
      </p>
    );
  }
  const { name, namespace } = operated;
  // Suggests the next odd size, as an even one tolerates no more failures than the odd one below.
  const more = names.length + 1 + (names.length % 2);
  return (
    <p class="note membership">
      The operator manages the members: spec.replicas of KVCluster {name} in {namespace} sets how
      many. {describeSpare(more)}
      <CopyButton text={`kubectl scale kvc/${name} -n ${namespace} --replicas=${more}`}>
        Copy command for {more} members
      </CopyButton>
    </p>
  );
}
