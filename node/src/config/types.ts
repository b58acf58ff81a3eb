/**
 * The configuration of a node as code reads it. What each setting means, its unit, default and
 * bounds stand once, in schema.ts, which these types follow.
 */
import type { DocumentOf } from "@kvcluster/protocol";
import type { configSchema } from "./schema.ts";

/** The whole configuration of a node. */
export type Config = DocumentOf<typeof configSchema>;

export type AuditConfig = Config["audit"];
export type AuthConfig = Config["auth"];
/** One key in `file`, used with `algorithm`; or all keys of the issuer, in a file or at a URL. */
export type AuthKeyConfig = AuthConfig["keys"][number];
export type AuthAlgorithm = NonNullable<AuthKeyConfig["algorithm"]>;
export type LimitsConfig = Config["limits"];
export type LogLevel = Config["logLevel"];
export type PeersConfig = Config["peers"];
export type PeerTlsConfig = PeersConfig["tls"];
export type TimeoutsConfig = Config["timeouts"];
export type TlsConfig = Config["tls"];
export type TlsMode = TlsConfig["mode"];
