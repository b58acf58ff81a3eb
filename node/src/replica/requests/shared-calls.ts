/** Lets requests share one call, such as a read barrier, while each keeps its own deadline. */
import { ReplicaError } from "../api.ts";
import type { Deadline } from "../deadline.ts";
import type { Runtime } from "../ports.ts";

interface SharingRequest {
  readonly deadline: Deadline;
  reject(error: unknown): void;
}

/** Requests share a call only if their deadlines lie in the same interval of this length. */
const SHARED_INTERVAL_MS = 25;

/** Returns a number that is the same for the requests that may share a call. */
export function sharingKeyOf({ endsAtMs }: Deadline): number {
  return Math.ceil(endsAtMs / SHARED_INTERVAL_MS);
}

/**
 * Makes one call for some requests, and meanwhile rejects those whose client leaves. It polls for
 * them, because most calls end much sooner, and a listener for each request would slow down gets.
 */
export async function callForAll<T>(
  runtime: Pick<Runtime, "every">,
  requests: readonly SharingRequest[],
  call: (deadline: Deadline) => Promise<T>,
): Promise<T> {
  const [first, ...others] = requests.map(({ deadline }) => deadline);
  if (first === undefined) throw new Error("a shared call has no request");
  if (others.length === 0) return await call(first);
  let waiting = requests;
  const stop = runtime.every(SHARED_INTERVAL_MS, () => {
    for (const { deadline, reject } of waiting)
      if (deadline.isCanceled) reject(new ReplicaError("DEADLINE_EXCEEDED", "the client has left"));
    waiting = waiting.filter(({ deadline }) => !deadline.isCanceled);
  });
  try {
    return await call(first.sharedWith(others));
  } finally {
    stop();
  }
}

/**
 * Returns a function that makes one call for all requests that arrive in one turn of the event loop
 * with a similar deadline.
 */
export function sharedInTurn<T>(
  runtime: Pick<Runtime, "defer" | "every">,
  call: (deadline: Deadline) => Promise<T>,
): (deadline: Deadline) => Promise<T> {
  const pending: (SharingRequest & { resolve(result: T): void })[] = [];
  const flush = (): void => {
    const groups = Map.groupBy(pending.splice(0), ({ deadline }) => sharingKeyOf(deadline));
    for (const group of groups.values()) {
      const result = callForAll(runtime, group, call);
      for (const { resolve, reject } of group) result.then(resolve, reject);
    }
  };
  return (deadline) =>
    new Promise((resolve, reject) => {
      if (pending.push({ deadline, resolve, reject }) === 1) runtime.defer(flush);
    });
}
