/** Answers that are written piece by piece: as fast as the client reads, in turns with others. */
import type { ServerResponse } from "node:http";
import type { TaskQueue } from "../../../service/index.ts";

/** Writes a piece. Resolves when more may be written, or the client is gone. */
export async function writePiece(
  response: ServerResponse,
  piece: Uint8Array | string,
  turns: TaskQueue,
): Promise<void> {
  return await turns.run(() => {
    // Without this, Node would write after the turn, which then seems to cost nothing.
    const { socket } = response;
    socket?.cork();
    const isTaken = response.write(piece);
    socket?.uncork();
    // The client may have left while the piece was being prepared: then no event follows.
    if (!isTaken && !response.destroyed) return drained(response);
    return undefined;
  });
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
