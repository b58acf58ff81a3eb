/** The real clocks, timers and randomness. */
export { createRealRuntime, deadlineIn, realRuntime } from "./real-runtime.ts";
export { Ticker } from "./ticker.ts";
