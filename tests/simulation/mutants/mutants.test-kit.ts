/** Lists every mutant: a known bug that a test must catch when it's put into the source. */
import { archiveBugs } from "./archive-bugs.test-kit.ts";
import { authBugs } from "./auth-bugs.test-kit.ts";
import { clientBugs } from "./client-bugs.test-kit.ts";
import { electionBugs } from "./election-bugs.test-kit.ts";
import { leaseBugs } from "./lease-bugs.test-kit.ts";
import { logBugs } from "./log-bugs.test-kit.ts";
import { membershipBugs } from "./membership-bugs.test-kit.ts";
import type { Mutant } from "./mutant.test-kit.ts";
import { rollbackBugs } from "./rollback-bugs.test-kit.ts";
import { roundTripBugs } from "./round-trip-bugs.test-kit.ts";
import { serviceBugs } from "./service-bugs.test-kit.ts";
import { shardingBugs } from "./sharding-bugs.test-kit.ts";
import { snapshotBugs } from "./snapshot-bugs.test-kit.ts";
import { stateBugs } from "./state-bugs.test-kit.ts";
import { storageBugs } from "./storage-bugs.test-kit.ts";

export const mutants: readonly Mutant[] = [
  ...electionBugs,
  ...logBugs,
  ...membershipBugs,
  ...snapshotBugs,
  ...clientBugs,
  ...storageBugs,
  ...stateBugs,
  ...leaseBugs,
  ...authBugs,
  ...rollbackBugs,
  ...archiveBugs,
  ...shardingBugs,
  ...serviceBugs,
  ...roundTripBugs,
];
