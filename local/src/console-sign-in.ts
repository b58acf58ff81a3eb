/**
 * Sign-in links for the console, which `make run` prints. A link has a one-time code that the
 * browser exchanges for a token. Only the local cluster has this.
 */
import { randomBytes, timingSafeEqual } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { sendJson, sendProblem } from "./balancer/responses.ts";

export const SIGN_IN_PATH = "/balancer/sign-in";

export interface ConsoleSignInOptions {
  readonly mintToken: () => Promise<string>;
  /** Called after a sign-in code was used, since the next browser needs a new link. */
  readonly onUsed: () => void;
}

const CODE_BYTES = 24;
const BODY_BYTES_MAX = 1_024;

const USED_UP =
  "This link was used already, or is from an earlier `make run`. The terminal shows a new one.";

async function readCode(request: IncomingMessage): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of request) {
    bytes += piece.length;
    if (bytes > BODY_BYTES_MAX) break;
    pieces.push(piece);
  }
  const [, code = ""] = /^\{"code":"([\w-]+)"\}$/.exec(Buffer.concat(pieces).toString()) ?? [];
  return Buffer.from(code, "base64url");
}

export class ConsoleSignIn {
  readonly #options: ConsoleSignInOptions;
  #code = randomBytes(CODE_BYTES);

  constructor(options: ConsoleSignInOptions) {
    this.#options = options;
  }

  /**
   * Returns the current sign-in link.
   * @param address base URL of the balancer
   */
  link(address: string): string {
    return `${address}/console#code=${this.#code.toString("base64url")}`;
  }

  async respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const code = await readCode(request);
    // There's no await between checking and replacing the code, so each code works only once.
    if (code.length !== CODE_BYTES || !timingSafeEqual(code, this.#code)) {
      response.shouldKeepAlive = false;
      sendProblem(response, { code: "TOKEN_INVALID", detail: USED_UP });
      return;
    }
    this.#code = randomBytes(CODE_BYTES);
    sendJson(response, 200, { token: await this.#options.mintToken() });
    this.#options.onUsed();
  }
}
