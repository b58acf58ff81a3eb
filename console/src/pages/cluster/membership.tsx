/** How the cluster gets more or fewer members: by its operator, or by a new node that joins. */
import type { Operated } from "@kvcluster/client/health";
import { MEMBER_NAME_PATTERN } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { CopyButton } from "../../components/copy-button.tsx";
import { Dialog } from "../../components/dialog.tsx";
import { Field } from "../../components/field.tsx";
import { describeSpare, nextName } from "./voters.ts";

/**
 * A browser may only talk to the node that the page came from. So `kv` introduces the new node and
 * the cluster to each other.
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
  /** With which clients reach the members: `https:`. */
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
  // An even number tolerates no more failures than the odd one below it.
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
