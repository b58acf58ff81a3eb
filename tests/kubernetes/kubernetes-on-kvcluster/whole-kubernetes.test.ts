/** A whole Kubernetes that stores its objects in KVCluster. Needs the lab. */
import { test } from "node:test";
import { LAB_COMMAND } from "../../../scripts/lab.ts";
import { runCommand, runScript } from "../../program.test-kit.ts";

test("Kubernetes runs on KVCluster while the store's leaders are killed", async () => {
  // Stops any local test cluster that is still running, because this test needs its addresses.
  await runCommand(LAB_COMMAND, ["down"]);
  await runScript("tests/kubernetes/kubernetes-on-kvcluster/main.ts");
});
