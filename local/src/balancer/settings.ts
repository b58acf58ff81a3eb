/** The limits of the balancer, each with its default. */
import {
  type ConnectionSettings,
  defaultPickerSettings,
  type PickerSettings,
} from "@kvcluster/client/balancing";
import { NODES_MAX, SHARDS_MAX } from "../launch-settings.ts";

export interface BalancerLimits {
  /** Maximum number of requests in flight. Further ones get 503 OVERLOADED at once. */
  readonly requestsMax: number;
  /** Maximum number of client connections. Further ones are closed at once. */
  readonly clientConnectionsMax: number;
  /** Size of the largest body that is buffered for retries. Longer bodies are streamed. */
  readonly bufferedBodyBytesMax: number;
  /** Size of the largest 503 body that is read to decide on a retry. Longer ones are relayed. */
  readonly problemBytesMax: number;
  /** Maximum number of attempts per request, including the first. */
  readonly attemptsMax: number;
  /** How long after its arrival a rejected request may be retried on another node. */
  readonly retryWindowMs: number;
  readonly retryBudgetMax: number;
  readonly retryBudgetRatio: number;
  readonly checkIntervalMs: number;
  readonly checkTimeoutMs: number;
  /** Consecutive health check timeouts that mark a node down. One refused connection does too. */
  readonly silentChecksMax: number;
  /** Time limits for receiving a client's headers, and its whole request. */
  readonly clientHeadersTimeoutMs: number;
  readonly clientRequestTimeoutMs: number;
  readonly clientIdleTimeoutMs: number;
  /** How long a connection may stall because its client doesn't read the response. */
  readonly clientStallTimeoutMs: number;
  readonly headerBytesMax: number;
  /** How long requests in flight may take once the balancer starts closing. */
  readonly closeGraceMs: number;
}

export const defaultBalancerLimits: BalancerLimits = {
  requestsMax: 4_096,
  clientConnectionsMax: 4_096,
  bufferedBodyBytesMax: 65_536,
  problemBytesMax: 65_536,
  attemptsMax: 3,
  retryWindowMs: 1_000,
  retryBudgetMax: 200,
  retryBudgetRatio: 0.2,
  checkIntervalMs: 500,
  checkTimeoutMs: 1_000,
  silentChecksMax: 2,
  clientHeadersTimeoutMs: 10_000,
  clientRequestTimeoutMs: 60_000,
  clientIdleTimeoutMs: 65_000,
  clientStallTimeoutMs: 120_000,
  // Allow larger headers than the nodes do, so that a node rejects them and gives the reason.
  headerBytesMax: 49_152,
  closeGraceMs: 5_000,
};

/** Connections to the nodes. The response timeout exceeds a node's longest deadline, 60 s. */
export const upstreamConnections: ConnectionSettings = {
  // Allow more than the 1,024 connections that a node can tie up by delaying error responses.
  connectionsPerEndpointMax: 1_536,
  connectTimeoutMs: 1_000,
  idleTimeoutMs: 20_000,
  headersTimeoutMs: 65_000,
  bodyIdleTimeoutMs: 120_000,
};

/** Connections for the checks of the nodes' health. */
export const checkConnections: ConnectionSettings = {
  ...upstreamConnections,
  connectionsPerEndpointMax: 2,
};

export const balancerPicker: PickerSettings = {
  ...defaultPickerSettings,
  ejectionMaxMs: 2_000,
  endpointsMax: SHARDS_MAX * NODES_MAX,
};
