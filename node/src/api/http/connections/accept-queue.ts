/**
 * Keeps a server from resetting connections when it stops listening. The system makes connections
 * before the server accepts them, one in each turn of the event loop, and resets those that still
 * wait when the listener closes. Their clients may have sent requests already, and would never
 * learn what became of them. So the listener stays open until clients have gone elsewhere, as they
 * do once the node reports that it isn't ready.
 */
import type { Server } from "node:net";
import { setImmediate, setTimeout } from "node:timers/promises";

/** Node's default length of the queue. */
const QUEUE_MAX = 511;
/** The first one may have looked for connections before. */
const QUIET_TURNS_MIN = 2;
/** How long no client may have connected. */
const QUIET_MS = 100;
/** Some clients know no other node. */
const WAIT_MS_MAX = 2_000;

/** Resolves when no connection waits and clients have stopped connecting, or after the limit. */
export async function awaitLastConnection(server: Server, limitMs: number): Promise<void> {
  const endMs = performance.now() + Math.min(limitMs, WAIT_MS_MAX);
  let connectedMs = performance.now();
  let quietTurns = 0;
  const onConnection = (): void => {
    connectedMs = performance.now();
    quietTurns = 0;
  };
  server.on("connection", onConnection);
  for (let leftMs = QUIET_MS; leftMs > 0; ) {
    await setTimeout(leftMs);
    quietTurns = 0;
    // After a pause of the process, the timer comes before the connections made meanwhile.
    for (let turn = 0; turn < QUEUE_MAX && quietTurns < QUIET_TURNS_MIN; turn += 1) {
      quietTurns += 1;
      await setImmediate();
    }
    leftMs = Math.min(connectedMs + QUIET_MS, endMs) - performance.now();
  }
  server.off("connection", onConnection);
}
