/** Repeats the tests of both APIs on restored clusters, whose revisions have 16 digits. */
import { defaultOptions } from "../harness/cluster.test-kit.ts";

defaultOptions.isRestored = true;

await import("./transactions.long.test.ts");
await import("./watches.long.test.ts");
await import("./leases.long.test.ts");
await import("./coordination.long.test.ts");
await import("./recipes.long.test.ts");
await import("../etcd/etcdctl.test.ts");
