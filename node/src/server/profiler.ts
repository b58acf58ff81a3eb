/** Takes CPU profiles with V8's sampling profiler. It opens no port, and a profile has no data. */
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { ApiError } from "../service/index.ts";

/** Maximum number of samples, which keeps a profile within the size of a response to a member. */
const SAMPLES_MAX = 3000;
const INTERVAL_US_MIN = 1000;

let isProfiling = false;

/** Implements `ProcessProbe.profile`. */
export async function takeProfile(durationMs: number): Promise<string> {
  const { Session } = await import("node:inspector/promises");
  if (isProfiling) throw new ApiError("OVERLOADED", "another profile is being taken");
  const session = new Session();
  isProfiling = true;
  try {
    session.connect();
    const interval = Math.max(INTERVAL_US_MIN, Math.ceil((1000 * durationMs) / SAMPLES_MAX));
    await session.post("Profiler.enable");
    await session.post("Profiler.setSamplingInterval", { interval });
    await session.post("Profiler.start");
    await setTimeout(durationMs);
    const { profile } = await session.post("Profiler.stop");
    return (await promisify(gzip)(JSON.stringify(profile))).toString("base64");
  } finally {
    isProfiling = false;
    session.disconnect();
  }
}
