/** The actions on a member. Each one explains its effect and asks for confirmation. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { fetchJson } from "../../api/request.ts";
import { atShard } from "../../api/shards.ts";
import { Dialog } from "../../components/dialog.tsx";
import { canLead, type MemberRow } from "./summary.ts";

export interface MemberActionsProps {
  readonly member: MemberRow;
  /** The number of other voters that are reachable. */
  readonly others: number;
  readonly voters: number;
  readonly canDrain: boolean;
  /** Whether to offer removing the member. False if the Kubernetes operator manages it. */
  readonly canRemove: boolean;
  readonly onChanged: () => void;
}

const CHANGE_MS_MAX = 20_000;

function handOver(target: string | null): Promise<unknown> {
  return fetchJson(atShard("/v1/cluster/leader"), {
    method: "POST",
    json: target === null ? {} : { target },
    timeoutMs: CHANGE_MS_MAX,
  });
}

function remove(name: string): Promise<unknown> {
  return fetchJson(atShard(`/v1/cluster/members/${encodeURIComponent(name)}`), {
    method: "DELETE",
    timeoutMs: CHANGE_MS_MAX,
  });
}

function HandOver({ member, onDone }: { member: MemberRow; onDone: () => void }): JSX.Element {
  const { name, role } = member;
  // Freeze whether the member leads, so an election can't change what the open dialog does.
  const [isLeader] = useState(role === "Leader");
  return (
    <Dialog
      title={isLeader ? `Transfer the leadership from ${name}` : `Make ${name} the leader`}
      confirm={isLeader ? "Transfer" : `Make ${name} leader`}
      onConfirm={async () => {
        const isOver = isLeader && role !== "Leader";
        if (isOver) throw new Error(`${name} is no longer the leader. Nothing was changed.`);
        await handOver(isLeader ? null : name);
      }}
      onClose={onDone}
    >
      <p>
        {isLeader ? "The most up-to-date member becomes the leader. " : ""}
        Writes pause briefly, usually for less than half a second. None are lost, and clients find
        the new leader automatically.
      </p>
    </Dialog>
  );
}

const DRAIN_MINUTES = 10;

function Drain({ member, onDone }: { member: MemberRow; onDone: () => void }): JSX.Element {
  return (
    <Dialog
      title={`Drain ${member.name} for ${DRAIN_MINUTES} minutes`}
      confirm={`Drain ${member.name}`}
      onConfirm={async () => {
        const path = `/v1/cluster/members/${encodeURIComponent(member.name)}/drain`;
        const duration = DRAIN_MINUTES * 60_000;
        await fetchJson(atShard(`${path}?duration=${duration}`), {
          method: "POST",
          timeoutMs: CHANGE_MS_MAX,
        });
      }}
      onClose={onDone}
    >
      <p>
        {member.role === "Leader" ? "Another member becomes the leader. " : ""}
        Load balancers send new requests to the others, so that you can restart {member.name}{" "}
        without a failed request.
      </p>
      <p>
        It still serves its clients, and keeps its vote and its data. After {DRAIN_MINUTES} minutes,
        or a restart, it accepts new requests again.
      </p>
    </Dialog>
  );
}

function Remove({
  member: { name, role },
  others,
  voters,
  onDone,
}: Pick<MemberActionsProps, "member" | "others" | "voters"> & { onDone: () => void }): JSX.Element {
  const left = voters - 1;
  const spare = Math.max(0, others - Math.floor(left / 2) - 1);
  const failures = spare === 0 ? "no failures" : `${spare} failure${spare > 1 ? "s" : ""}`;
  return (
    <Dialog
      title={`Remove ${name} from the cluster`}
      confirm={`Remove ${name}`}
      isDangerous
      isReady={left > 0 || role === "Learner"}
      onConfirm={async () => {
        await remove(name);
      }}
      onClose={onDone}
    >
      <p>
        {role === "Learner"
          ? "It’s a learner, so the quorum isn’t affected."
          : `${left} voters remain. They tolerate ${failures}.`}
      </p>
      <p>The removed member stops serving requests and can’t rejoin with its data.</p>
    </Dialog>
  );
}

export function MemberActions(props: MemberActionsProps): JSX.Element {
  const { member, onChanged } = props;
  const [open, setOpen] = useState<"handOver" | "drain" | "remove" | null>(null);
  const done = (): void => {
    setOpen(null);
    onChanged();
  };
  const isLeader = member.role === "Leader";
  return (
    <span class="actions">
      {isLeader || canLead(member) ? (
        <button type="button" class="btn quiet" onClick={() => setOpen("handOver")}>
          {isLeader ? "Transfer…" : "Make leader…"}
        </button>
      ) : null}
      {props.canDrain ? (
        <button
          type="button"
          class="btn quiet"
          aria-label={`Drain ${member.name}…`}
          onClick={() => setOpen("drain")}
        >
          Drain…
        </button>
      ) : null}
      {props.canRemove ? (
        <button
          type="button"
          class="btn quiet"
          aria-label={`Remove ${member.name}…`}
          onClick={() => setOpen("remove")}
        >
          Remove…
        </button>
      ) : null}
      {open === "handOver" ? <HandOver member={member} onDone={done} /> : null}
      {open === "drain" ? <Drain member={member} onDone={done} /> : null}
      {open === "remove" ? <Remove {...props} onDone={done} /> : null}
    </span>
  );
}
