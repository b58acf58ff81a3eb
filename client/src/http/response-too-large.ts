/** Thrown instead of filling the memory with a response. */
export class ResponseTooLargeError extends Error {
  override readonly name = "ResponseTooLargeError";
}
