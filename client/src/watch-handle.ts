/** What `client.watch` returns: a generator that has already started, and that can be awaited. */
import { KVClientError } from "./errors.ts";
import { unlessAborted } from "./pause.ts";
import type { RevisionChanges, WatchControl } from "./watch.ts";

/**
 * The changes of a watch. Awaiting it gives the same changes, once the store has created the watch.
 * If that takes longer than `limits.timeoutMs`, the watch ends and `await` throws its last error.
 * `return()` and `await using` end a watch that no loop reads.
 */
export interface Watch
  extends AsyncGenerator<RevisionChanges, void, void>,
    PromiseLike<AsyncGenerator<RevisionChanges, void, void>> {}

type Changes = Awaited<Watch>;

function ended(): KVClientError {
  return new KVClientError("ABORTED", { message: "the watch ended before it was created" });
}

/**
 * Starts a watch.
 * @param open returns a generator whose first item says that the watch exists
 */
export function startWatch(open: (control: WatchControl) => Changes, timeoutMs: number): Watch {
  const stop = new AbortController();
  let lastError: KVClientError | null = null;
  const onError = (error: KVClientError): void => {
    lastError = error;
  };
  const source = open({ stop, onError });
  const created = source.next();
  // Whoever awaits or reads the watch gets this error.
  created.catch(() => undefined);
  const rest = (async function* () {
    await created;
    yield* source;
  })();
  const end = async (): Promise<IteratorResult<RevisionChanges, void>> => {
    stop.abort();
    await source.return();
    return await rest.return();
  };
  const changes: Changes = {
    next: () => rest.next(),
    return: end,
    throw: (error) => end().then(() => Promise.reject(error)),
    [Symbol.asyncIterator]: () => changes,
    [Symbol.asyncDispose]: async () => void (await end()),
  };
  const giveUp = (): KVClientError => {
    stop.abort();
    const message = `the watch wasn't created within ${timeoutMs} ms`;
    return lastError ?? new KVClientError("DEADLINE_EXCEEDED", { message, retryable: true });
  };
  return {
    ...changes,
    then: (resolve, reject) =>
      unlessAborted(created, AbortSignal.timeout(Math.ceil(timeoutMs)), giveUp)
        .then(({ done }) => (done ? Promise.reject(ended()) : changes))
        .then(resolve, reject),
  };
}
