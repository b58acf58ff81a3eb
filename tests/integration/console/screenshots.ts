/**
 * Captures the pages that the README shows, of three real nodes under a light load, into
 * docs/images/.
 */
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { tokenFor, visit } from "./browser.test-kit.ts";
import { fillStore, visitData } from "./data.test-kit.ts";

const DIRECTORY = "docs/images";
/** How long the load runs to fill the charts, which show at least five minutes. */
const LOAD_MS = 300_000;
const READS_PER_WRITE = 4;

/** Runs one client for each node, with random pauses between its requests. */
async function load(cluster: TestCluster, signal: AbortSignal): Promise<void> {
  const one = async (client: ReturnType<TestCluster["at"]>): Promise<void> => {
    for (let count = 0; !signal.aborted; count += 1) {
      await client.put("services/cart/10.0.0.1:8080", String(count));
      for (let read = 0; read < READS_PER_WRITE; read += 1) await client.get("config/app");
      await setTimeout(30);
    }
  };
  await Promise.all(cluster.nodes.map((node) => one(cluster.at(node))));
}

const scenario = shareCluster();

test(
  "the console's pages are captured as screenshots for the README",
  scenario(async (cluster, t) => {
    await fillStore(cluster);
    const [first] = cluster.nodes;
    if (first === undefined) throw new Error("the cluster has no node");
    await load(cluster, AbortSignal.timeout(LOAD_MS));
    const page = await visit(t, { address: first.clientAddress, token: await tokenFor(cluster) });
    await page.getByRole("img", { name: /^Requests/ }).waitFor();
    await page.screenshot({ path: `${DIRECTORY}/console-cluster.png` });
    const query = "key=flags/checkout/express-pay";
    const data = await visitData(t, cluster, { query, theme: "dark" });
    await data.getByRole("region", { name: "Value" }).getByText('"PAY-2841"').waitFor();
    await data.screenshot({ path: `${DIRECTORY}/console-data.png` });
  }),
);
