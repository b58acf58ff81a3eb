/**
 * Streams a backup from a web server. An interrupted download resumes where it stopped; if the file
 * has changed meanwhile, the backup's checksum fails. An attempt times out after five minutes
 * without data, which is the default of `fetch`.
 */
import { setTimeout as pause } from "node:timers/promises";

/** Maximum number of consecutive failed attempts that receive no new bytes. */
const ATTEMPTS_MAX = 6;
const FIRST_PAUSE_MS = 1_000;

export interface DownloadOptions {
  /** Value of the `Authorization` header. `fetch` doesn't send it on to other servers. */
  readonly authorization: string | null;
  readonly bytesMax: number;
  readonly firstPauseMs?: number;
}

/** Thrown if the download can't succeed, or has run out of attempts. */
export class DownloadError extends Error {
  override readonly name = "DownloadError";
}

export function isWebAddress(source: string): boolean {
  return /^https?:\/\//.test(source);
}

/**
 * Yields the bytes at a URL, and resumes after interruptions.
 * @throws DownloadError
 */
export async function* download(
  address: string,
  options: DownloadOptions,
): AsyncGenerator<Uint8Array, void> {
  const { bytesMax, firstPauseMs = FIRST_PAUSE_MS } = options;
  let received = 0;
  let failures = 0;
  for (;;) {
    try {
      for await (const chunk of readFrom(address, received, options)) {
        received += chunk.length;
        failures = 0;
        if (received > bytesMax) throw tooLarge(address, bytesMax);
        yield chunk;
      }
      return;
    } catch (cause) {
      if (cause instanceof DownloadError) throw cause;
      failures += 1;
      if (failures === ATTEMPTS_MAX) {
        const message = `${withoutQuery(address)} can't be downloaded: ${describe(cause)}`;
        throw new DownloadError(message, { cause });
      }
      await pause(firstPauseMs * 2 ** (failures - 1));
    }
  }
}

async function* readFrom(
  address: string,
  offset: number,
  { authorization, bytesMax }: DownloadOptions,
): AsyncGenerator<Uint8Array, void> {
  const response = await fetch(address, {
    headers: {
      "accept-encoding": "identity",
      ...(authorization === null ? {} : { authorization }),
      ...(offset === 0 ? {} : { range: `bytes=${offset}-` }),
    },
  });
  const { status, body } = response;
  if (body === null || (status !== 200 && status !== 206)) {
    await body?.cancel();
    const message = `${withoutQuery(address)} returned status ${status}`;
    const isPassing = status === 408 || status === 429 || status >= 500;
    throw isPassing ? new Error(message) : new DownloadError(message);
  }
  // A server without range support sends the file from the start, so skip what we have.
  let skipped = status === 206 ? 0 : offset;
  if (Number(response.headers.get("content-length") ?? 0) - skipped > bytesMax - offset) {
    await body.cancel();
    throw tooLarge(address, bytesMax);
  }
  for await (const chunk of body) {
    const rest = chunk.subarray(skipped);
    skipped -= chunk.length - rest.length;
    if (rest.length > 0) yield rest;
  }
}

function tooLarge(address: string, bytesMax: number): DownloadError {
  return new DownloadError(
    `${withoutQuery(address)} is larger than the ${bytesMax} bytes available on the volume`,
  );
}

/** Removes the query from a URL, because it may contain a signature. */
function withoutQuery(address: string): string {
  return address.replace(/[?#].*$/, "");
}

/** Describes an error with its `cause`, which is where `fetch` puts the reason. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? describe(error.cause) : error.message;
}
