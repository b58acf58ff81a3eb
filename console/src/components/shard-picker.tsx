/** Lets the user pick the shard whose members a page shows. Hidden in an unsharded store. */
import type { ShardsResponse } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { chosenShard } from "../api/shards.ts";
import { navigate, urlWith } from "../route.ts";

interface ShardPickerProps {
  readonly page: string;
  readonly status: ShardsResponse | null;
}

export function ShardPicker({ page, status }: ShardPickerProps): JSX.Element | null {
  if (status === null) return null;
  return (
    <nav class="shard-picker" aria-label="Shard">
      {status.shards.map(({ number }) => (
        <button
          key={number}
          type="button"
          class="btn quiet"
          aria-pressed={number === chosenShard()}
          onClick={() => navigate(urlWith(page, "shard", String(number)), { replace: true })}
        >
          Shard {number}
        </button>
      ))}
    </nav>
  );
}
