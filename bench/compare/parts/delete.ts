/** Measures one delete of a large prefix, as when a tenant leaves. */
import { setTimeout } from "node:timers/promises";
import { count, onBoth, type Part, rate, ratioOf, showRatio } from "../bench-context.ts";
import { table } from "../table.ts";
import { runLoad } from "./go-client.ts";

const KEYS_MAX = 512_000;

export const deletePart: Part = {
  name: "delete",
  title: "A large delete",
  async run(context) {
    const { manyKeys, warmUpSeconds } = context.sizes;
    const prefix = { keys: Math.min(KEYS_MAX, manyKeys), valueBytes: 1 };
    const ms = await onBoth(context, async (on) => {
      await runLoad(context, on, { ...prefix, load: "grpc fill-batches", inFlight: 8 });
      await setTimeout(1000 * warmUpSeconds);
      return (await runLoad(context, on, { ...prefix, load: "grpc delete", inFlight: 1 })).p50;
    });
    const times = [ms.kvcluster, ms.etcd].map((one) => (one === null ? "–" : rate(one)));
    const row = [count(prefix.keys), `**${showRatio(ratioOf(ms, Number))}**`, ...times];
    return { text: table(["Keys", "× etcd (less is better)", "KVCluster, ms", "etcd, ms"], [row]) };
  },
};
