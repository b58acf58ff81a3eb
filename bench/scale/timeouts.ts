/** Builds a simulated replica's options from a node's defaults and chosen election timeouts. */
import { loadConfig } from "../../node/src/config/index.ts";
import { replicaOptions } from "../../node/src/server/replica-settings.ts";
import type { Model } from "./model.ts";

export interface Timeouts {
  readonly tickMs: number;
  readonly electionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
}

/** Placeholders for the settings that a node requires but the simulation doesn't use. */
const REQUIRED: readonly string[] = [
  ...["--name", "node-1", "--dataDir", "/data", "--keyRingFile", "/ring"],
  ...["--peers.secretFile", "/secret"],
  "--auth.keys",
  JSON.stringify([
    {
      ...{ name: "key", algorithm: "HS256", file: "/key", issuer: "issuer" },
      ...{ audiences: ["audience"], grants: "trusted" },
    },
  ]),
];

export function configWith(flags: readonly string[], tuning = {}): ReturnType<typeof loadConfig> {
  return loadConfig({
    argv: [...REQUIRED, ...flags],
    tuning,
    env: {},
    readFile: (path) => {
      throw new Error(`nothing is read here, not ${path} either`);
    },
  });
}

export const DEFAULT_TIMEOUTS: Timeouts = configWith([]).raft;

/** Timeouts for a round trip of 30 ms: a heartbeat per round trip, and an election after ten. */
const FIT_FOR_30_MS: Timeouts = { tickMs: 10, electionTimeoutMs: 300, heartbeatIntervalMs: 30 };
/** Timeouts for a single data center. They are too short for a round trip of 30 ms. */
const FIT_FOR_1_MS: Timeouts = { tickMs: 10, electionTimeoutMs: 100, heartbeatIntervalMs: 20 };

export const TIMEOUTS: readonly Timeouts[] = [DEFAULT_TIMEOUTS, FIT_FOR_30_MS, FIT_FOR_1_MS];

export function describe(timeouts: Timeouts): string {
  const { electionTimeoutMs, heartbeatIntervalMs, tickMs } = timeouts;
  const times = `${electionTimeoutMs} / ${heartbeatIntervalMs} / ${tickMs}`;
  return timeouts === DEFAULT_TIMEOUTS ? `${times} (default)` : times;
}

export function optionsWith(timeouts: Timeouts): Model["options"] {
  const { tickMs, electionTimeoutMs, heartbeatIntervalMs } = timeouts;
  const { origin: _, ...options } = replicaOptions(
    configWith(
      [
        ...["--raft.electionTimeoutMs", String(electionTimeoutMs)],
        ...["--raft.heartbeatIntervalMs", String(heartbeatIntervalMs)],
      ],
      { "raft.tickMs": tickMs },
    ),
  );
  return options;
}
