/** The state that all parts of one run through the service share. */
import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { Limiter } from "../../../node/src/service/limits/limiter.ts";
import type { Coverage } from "../checks/coverage.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { Links } from "../sharding/links.test-kit.ts";
import type { Network } from "../simulator/network.test-kit.ts";
import type { Trace } from "../simulator/trace.test-kit.ts";
import type { ServiceCode, System } from "../system.test-kit.ts";
import type { Commits } from "./commits.test-kit.ts";
import type { ServiceScenario } from "./scenario.test-kit.ts";

export interface World {
  /** The limiters of the process that is running. */
  readonly running: { limiters: Set<Limiter> };
  readonly system: System;
  readonly code: ServiceCode;
  readonly scenario: ServiceScenario;
  readonly queue: EventQueue;
  readonly random: Random;
  readonly coverage: Coverage;
  readonly trace: Trace;
  readonly network: Network;
  readonly links: Links;
  readonly commits: Commits;
  /** Records an error as a violation, which ends the run. */
  failed(error: unknown): void;
  /** Runs a check at the end, when every shard has committed its part of each revision. */
  atEnd(check: () => void): void;
  sleep(ms: number): Promise<void>;
}
