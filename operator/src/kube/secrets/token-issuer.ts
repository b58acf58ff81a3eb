/**
 * The API server's token issuer and signing keys, so that nodes can verify service accounts.
 * They're polled every few minutes, and the last values are kept while the API server is down. API
 * servers behind one address may differ during a migration or rotation. So an issuer is kept for a
 * day after it was last seen, and a key until two reads of its issuer in a row lack it.
 */
import type { IssuerView } from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { at, type JsonRecord, recordsOf, textOf } from "../client/decode-json.ts";
import { KubeError } from "../client/kube-error.ts";
import { type KubeClock, pause } from "../clock.ts";

export interface TokenIssuerOptions {
  readonly connection: KubeConnection;
  readonly clock: KubeClock;
  /** The issuers or keys have changed, so every cluster has to be reconciled. */
  readonly onChange: () => void;
  readonly onFailure?: (error: KubeError) => void;
}

const REFRESH_MS = 300_000;
/** How often to retry until the service account token issuer has been read once. */
const RETRY_MS = 15_000;
/** How long a token issuer that is no longer seen stays trusted. Dropping it restarts all nodes. */
const ISSUER_KEPT_MS = 86_400_000;
/** Maximum number of token issuers to remember. The most recently seen ones are kept. */
const ISSUERS_MAX = 4;

interface Seen {
  /** The issuer's keys in the latest read. */
  readonly last: readonly string[];
  /** The token issuer's signing keys that appeared in either of the last two polls. */
  readonly keys: readonly string[];
  readonly at: number;
}

interface Reading {
  readonly issuer: string;
  /** The signing keys as canonical JSON, sorted. */
  readonly keys: readonly string[];
}

/** Polls the API server's OIDC discovery document and signing keys. */
export class TokenIssuer {
  readonly #options: TokenIssuerOptions;
  /** The signing keys of each token issuer, with the most recently seen issuer last. */
  readonly #seen = new Map<string, Seen>();
  #firstAt: number | null = null;
  #view: IssuerView = { type: "unknown", why: "the API server has not been asked yet" };

  constructor(options: TokenIssuerOptions) {
    this.#options = options;
  }

  get view(): IssuerView {
    return this.#view;
  }

  /** Polls the issuer and its keys until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.refresh(signal);
      const isKnown = this.#view.type === "known";
      await pause(this.#options.clock, isKnown ? REFRESH_MS : RETRY_MS, signal);
    }
  }

  async refresh(signal: AbortSignal): Promise<void> {
    try {
      this.#take(await this.#read(signal));
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      if (signal.aborted) return;
      this.#options.onFailure?.(error);
      if (this.#view.type === "unknown") this.#show({ type: "unknown", why: error.message });
    }
  }

  async #read(signal: AbortSignal): Promise<Reading> {
    const { connection } = this.#options;
    const get = (path: string): Promise<unknown> =>
      connection.request({ method: "GET", path, signal });
    const issuer = textOf(at(await get("/.well-known/openid-configuration"), "issuer")) ?? "";
    const keys = recordsOf(at(await get("/openid/v1/jwks"), "keys"));
    if (issuer === "" || keys.length === 0) {
      const what = `the API server's discovery names issuer "${issuer}" and ${keys.length} keys`;
      throw new KubeError("malformed", what);
    }
    return { issuer, keys: [...new Set(keys.map(canonical))].sort() };
  }

  #take({ issuer, keys }: Reading): void {
    const now = this.#options.clock.monotonic();
    this.#firstAt ??= now;
    const before = this.#seen.get(issuer)?.last ?? [];
    this.#seen.delete(issuer);
    this.#seen.set(issuer, { last: keys, keys: [...before, ...keys], at: now });
    for (const [known, { at: seenAt }] of this.#seen) {
      const isSurplus = this.#seen.size > ISSUERS_MAX;
      if (isSurplus || now - seenAt >= ISSUER_KEPT_MS) this.#seen.delete(known);
    }
    const all = new Set([...this.#seen.values()].flatMap((seen) => seen.keys));
    this.#show({
      type: "known",
      issuers: [...this.#seen.keys()].sort(),
      jwks: `{"keys":[${[...all].sort().join(",")}]}`,
      isPartial: now - this.#firstAt < ISSUER_KEPT_MS,
    });
  }

  #show(view: IssuerView): void {
    const isNew = JSON.stringify(view) !== JSON.stringify(this.#view);
    this.#view = view;
    if (isNew) this.#options.onChange();
  }
}

/** Serializes a key to JSON that doesn't depend on the order of its fields. */
function canonical(key: JsonRecord): string {
  return JSON.stringify(
    Object.fromEntries(Object.entries(key).sort(([a], [b]) => (a < b ? -1 : 1))),
  );
}
