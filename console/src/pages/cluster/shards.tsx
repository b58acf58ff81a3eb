/** The overview of a sharded store: its key space, the running move, and each shard's state. */
import {
  copiedShare,
  describeHotspot,
  describeMove,
  describeRange,
} from "@kvcluster/client/health";
import type { ShardStatus, ShardsResponse } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { chosenShard } from "../../api/shards.ts";
import { formatBytes, formatCount } from "../../components/formats.ts";
import { StateLabel } from "../../components/state-label.tsx";
import { type Segment, segmentsOf } from "./key-space.ts";

const PHASES = { active: "Active", filling: "Filling", draining: "Draining" } as const;
const USAGE: Readonly<Record<string, (shard: ShardStatus) => string>> = {
  Keys: ({ keys }) => formatCount(keys),
  Size: ({ bytes }) => formatBytes(bytes),
  "Requests/s": ({ requestsPerSecond }) => formatCount(requestsPerSecond),
  "Disk free": ({ freeBytes }) => formatBytes(freeBytes),
};

function KeySpace({ status }: { status: ShardsResponse }): JSX.Element {
  const { shards, move } = status;
  const segments = segmentsOf(status);
  const meanBytes = segments.reduce((sum, { bytes }) => sum + bytes, 1) / segments.length;
  const classOf = ({ shard, isMoving }: Segment): string => {
    if (isMoving) return "moving";
    if (!shards[shard]?.available) return "down";
    return shard === chosenShard() ? "chosen" : "";
  };
  return (
    <ol class="key-space" aria-label="Key space">
      {segments.map((one) => (
        <li
          key={`${describeRange(one)} ${one.shard}`}
          class={classOf(one)}
          title={`Shard ${one.shard}: ${describeRange(one)}`}
          // Every range gets a base width plus a share by size, so that empty ones show.
          style={{ flexGrow: 1 + one.bytes / meanBytes }}
        >
          <b>{one.isMoving ? `${one.shard} → ${move?.to}` : one.shard}</b>
          <span>{describeRange(one)}</span>
          {one.isMoving && move ? <progress aria-label="Copied" value={copiedShare(move)} /> : null}
        </li>
      ))}
    </ol>
  );
}

function Row({ shard }: { shard: ShardStatus }): JSX.Element {
  const { number, available, phase, leader } = shard;
  return (
    <tr>
      <td class="name">Shard {number}</td>
      <td>{leader ?? "–"}</td>
      <td>
        <StateLabel
          tone={available ? "ok" : "bad"}
          text={available ? PHASES[phase] : "Unavailable"}
        />
      </td>
      {Object.entries(USAGE).map(([title, format]) => (
        <td key={title} class="num" data-l={title}>
          {available ? format(shard) : "–"}
        </td>
      ))}
    </tr>
  );
}

export function Shards({ status }: { status: ShardsResponse }): JSX.Element {
  const { shards, move, hotspots, balance } = status;
  return (
    <section class="shards">
      <div class="head">
        <h2>Shards</h2>
        <span class="dim">The balancer is {balance ? "on" : "off"}</span>
      </div>
      <KeySpace status={status} />
      <p class="note">{move === null ? "No range is moving." : `Moving ${describeMove(move)}.`}</p>
      {hotspots.map(describeHotspot).map((text) => (
        <p key={text} class="note">
          {text}.
        </p>
      ))}
      <table class="list">
        <thead>
          <tr>
            <th scope="col">Shard</th>
            <th scope="col">Leader</th>
            <th scope="col">State</th>
            {Object.keys(USAGE).map((title) => (
              <th key={title} scope="col" class="num">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shards.map((shard) => (
            <Row key={shard.number} shard={shard} />
          ))}
        </tbody>
      </table>
    </section>
  );
}
