/** Writes streamed responses piece by piece, no faster than the client reads them. */
import type { ServerResponse } from "node:http";
import type { TaskQueue } from "../../../service/index.ts";

/** Writes a piece in the scheduler's next slice. Resolves when more may be written, or on close. */
export async function writePiece(
  response: ServerResponse,
  piece: Uint8Array | string,
  queue: TaskQueue,
): Promise<void> {
  return await queue.run(() => writeNow(response, piece));
}

/** Writes within a scheduler task. Returns a promise to await if the client doesn't keep up. */
export function writeNow(
  response: ServerResponse,
  piece: Uint8Array | string,
): Promise<void> | undefined {
  // Corking makes Node write within this task, so that the scheduler can measure the write.
  const { socket } = response;
  socket?.cork();
  const isTaken = response.write(piece);
  socket?.uncork();
  // If the client has disconnected in the meantime, no event will follow, so don't wait.
  return isTaken || response.destroyed ? undefined : drained(response);
}

/** Resolves when the response emits `drain` or `close`. It listens at once, to miss neither. */
function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      response.off("drain", done);
      response.off("close", done);
      resolve();
    };
    response.on("drain", done);
    response.on("close", done);
  });
}
