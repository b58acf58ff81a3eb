/**
 * Runs one side of the handshake on a TLS socket, within a deadline. The socket ends up either
 * authenticated or destroyed, and this module doesn't use it afterwards.
 */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Incarnation, NodeId } from "../../raft/index.ts";
import type { HostPort, TransportRuntime } from "../options.ts";
import {
  AcceptHandshake,
  type Credentials,
  DialHandshake,
  type DialTarget,
  type Handshake,
  type Purpose,
  type RejectionReason,
} from "./handshake.ts";
import { bindingOf, type Secured, type SecureSockets, securedBy, tlsRejection } from "./tls.ts";

export interface ProvedSocket {
  readonly type: "proved";
  readonly socket: TLSSocket;
  readonly peer: NodeId;
  readonly incarnation: Incarnation;
  readonly purpose: Purpose;
  readonly secured: Secured;
  /** The acceptor's proof, which must be sent first. null on the dialling side. */
  readonly bytes: Uint8Array | null;
  /** Frames that came with the last message of the handshake. */
  readonly rest: Uint8Array;
}

export interface RejectedSocket {
  readonly type: "rejected";
  readonly reason: RejectionReason;
  /** The socket's error message for the log, or empty if there was no error. */
  readonly detail: string;
}

export type HandshakeOutcome = ProvedSocket | RejectedSocket;

interface Run {
  readonly socket: TLSSocket;
  readonly handshake: Handshake;
  readonly runtime: Pick<TransportRuntime, "after">;
  readonly timeoutMs: number;
  /** Called once, later. It must add a data listener to an authenticated socket at once. */
  readonly done: (outcome: HandshakeOutcome) => void;
}

/** Starts waiting for the peer's handshake. Returns a function that aborts it with a reason. */
function runHandshake(run: Run): (reason: RejectionReason) => void {
  const { socket } = run;
  let detail = "";
  let over = false;
  const finish = (outcome: HandshakeOutcome): void => {
    if (over) return;
    over = true;
    cancelDeadline();
    socket.off("data", onData).off("close", onClose);
    if (outcome.type === "rejected") socket.destroy();
    run.done(outcome);
  };
  const reject = (reason: RejectionReason): void => finish({ type: "rejected", reason, detail });
  const onData = (chunk: Buffer): void => {
    const step = run.handshake.push(chunk);
    if (step.type === "send") socket.write(step.bytes);
    if (step.type === "rejected") reject(step.reason);
    if (step.type !== "proved") return;
    const secured = securedBy(socket);
    if (secured === null) reject("closed");
    else finish({ ...step, socket, secured });
  };
  const onClose = (): void => reject("closed");
  // Destroy the socket, which Node leaves open after a damaged TLS record. The `close` event then
  // ends the handshake. This listener stays in place after the handshake, too.
  socket.on("error", (error) => {
    detail = error.message;
    socket.destroy();
  });
  socket.on("data", onData).on("close", onClose);
  const cancelDeadline = run.runtime.after(run.timeoutMs, () => reject("deadline"));
  return reject;
}

interface AcceptOptions extends Pick<Run, "runtime" | "timeoutMs" | "done"> {
  readonly handshake: Credentials;
  readonly secure: SecureSockets;
}

type Reject = (reason: RejectionReason) => void;

/** Runs the TLS and peer handshakes on an accepted connection. Returns an abort function. */
export function accept(raw: Socket, { secure, handshake, ...run }: AcceptOptions): Reject {
  const prove = (socket: TLSSocket): Reject => {
    const binding = (): Uint8Array => bindingOf(socket);
    const machine = new AcceptHandshake({ ...handshake, binding });
    return runHandshake({ ...run, socket, handshake: machine });
  };
  let proving: Reject | null = null;
  let isRejected = false;
  const reject = (reason: RejectionReason, detail: string = ""): void => {
    if (isRejected || proving !== null) return;
    isRejected = true;
    cancelDeadline();
    raw.destroy();
    run.done({ type: "rejected", reason, detail });
  };
  const cancelDeadline = run.runtime.after(run.timeoutMs, () => reject("deadline"));
  raw.on("error", () => undefined).once("close", () => reject("closed"));
  secure.accept(raw, (outcome) => {
    if ("reason" in outcome) {
      reject(outcome.reason, outcome.detail);
      return;
    }
    if (isRejected) return;
    cancelDeadline();
    proving = prove(outcome.socket);
  });
  return (reason) => (proving ?? reject)(reason);
}

export interface DialRequest extends DialTarget {
  readonly address: HostPort;
  /** The peer's member name, which its certificate must contain. */
  readonly name: string;
}

export interface DialOptions {
  readonly handshake: Credentials;
  readonly runtime: Pick<TransportRuntime, "after">;
  readonly connectMsMax: number;
  readonly secure: SecureSockets;
  /** Called with each new socket. */
  readonly track: (socket: Socket) => void;
}

/** Connects and authenticates. Returns an abort function. `done` is called in any case. */
export function dial(
  { address, name, ...target }: DialRequest,
  options: DialOptions,
  done: (outcome: HandshakeOutcome) => void,
): () => void {
  const socket = options.secure.connect(address, name);
  options.track(socket);
  const binding = (): Uint8Array => bindingOf(socket);
  const handshake = new DialHandshake({ ...options.handshake, binding }, target);
  let socketError: Error | null = null;
  let isShakingHands = false;
  socket.on("error", (error) => {
    socketError = error;
  });
  socket.once("connect", () => {
    isShakingHands = true;
  });
  socket.once("secureConnect", () => {
    isShakingHands = false;
    socket.write(handshake.hello);
  });
  const reject = runHandshake({
    socket,
    handshake,
    runtime: options.runtime,
    timeoutMs: options.connectMsMax,
    done: (outcome) => {
      const isTls = isShakingHands && outcome.type === "rejected" && outcome.reason === "closed";
      done(isTls ? { type: "rejected", ...tlsRejection(socketError) } : outcome);
    },
  });
  return () => reject("closed");
}
