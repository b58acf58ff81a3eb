/** The local cluster can't run. The message explains how to fix it, so no stack is shown. */
export class LaunchError extends Error {
  override readonly name = "LaunchError";
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** The code of a system error (`EADDRINUSE`), or null. */
export function systemCodeOf(error: unknown): string | null {
  return error instanceof Error && "code" in error && typeof error.code === "string"
    ? error.code
    : null;
}
