/**
 * Captures the pages that the README shows, of three real nodes under load, into
 * docs/images/.
 */

import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { shareCluster } from "../harness/cluster.test-kit.ts";
import { fill, runLoad } from "../slowness/clients.test-kit.ts";
import { tokenFor, visit } from "./browser.test-kit.ts";
import { fillStore, visitData } from "./data.test-kit.ts";

const DIRECTORY = "docs/images";
const PODS = "/registry/pods/shop/";

const scenario = shareCluster({ servesEtcd: true });

test(
  "the console's pages are captured as screenshots for the README",
  scenario(async (cluster, t) => {
    await fillStore(cluster);
    const query = "key=flags/checkout/express-pay";
    const data = await visitData(t, cluster, { query, theme: "dark" });
    await data.getByRole("region", { name: "Value" }).getByText('"PAY-2841"').waitFor();
    await data.screenshot({ path: `${DIRECTORY}/console-data.png` });

    await fill(cluster, PODS);
    const steady = (subject: string, prefix: string, keys: number) =>
      runLoad(cluster, {
        api: "etcd",
        subject,
        loops: 1,
        step: (client, count) =>
          client.update(`${prefix}${count % keys}`).then(() => setTimeout(30)),
      });
    await using _nodes = steady("kube-apiserver", "/registry/leases/kube-node-lease/node-", 50);
    await using _carts = steady("checkout", "carts/", 9);
    const node = cluster.node("node-3");
    await using _lists = runLoad(cluster, {
      api: "etcd",
      subject: "cost-report",
      loops: 8,
      nodes: [node],
      step: (client) => client.list(PODS),
    });
    const page = await visit(t, {
      address: node.clientAddress,
      path: "/console/load",
      token: await tokenFor(cluster),
    });
    await page.getByRole("heading", { level: 1, name: /cost-report/ }).waitFor();
    await page
      .getByText("tests", { exact: true })
      .first()
      .waitFor({ state: "detached", timeout: 60_000 });
    await page.screenshot({ path: `${DIRECTORY}/console-load.png` });
  }),
);
