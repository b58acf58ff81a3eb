/** The tests of both APIs again, on restored clusters: their revisions have 16 digits. */
import { defaultOptions } from "../harness/cluster.test-kit.ts";

defaultOptions.isRestored = true;

await import("./transactions.test.ts");
await import("./watches.test.ts");
await import("./leases.test.ts");
await import("./coordination.long.test.ts");
await import("./recipes.long.test.ts");
await import("../etcd/etcdctl.test.ts");
