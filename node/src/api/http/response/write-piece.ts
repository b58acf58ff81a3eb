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

/** For a task of the scheduler. Returns a promise to wait for if the client doesn't keep up. */
export function writeNow(
  response: ServerResponse,
  piece: Uint8Array | string,
): Promise<void> | undefined {
  // Without this, Node would write after the task, and the scheduler couldn't measure it.
  const { socket } = response;
  socket?.cork();
  const isTaken = response.write(piece);
  socket?.uncork();
  // The client may have left while the piece was being prepared: then no event follows.
  return isTaken || response.destroyed ? undefined : drained(response);
}

/** Listens at once: the event may come before any promise is resolved. */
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
