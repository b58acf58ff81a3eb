/**
 * Runs one side of the handshake on a TLS socket, within a deadline. Hands the socket over proved,
 * or destroyed; it never touches it again afterwards.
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
  /** The acceptor's proof, to be sent first; null on the dialling side. */
  readonly bytes: Uint8Array | null;
  /** Frames that came with the last message of the handshake. */
  readonly rest: Uint8Array;
}

export interface RejectedSocket {
  readonly type: "rejected";
  readonly reason: RejectionReason;
  /** The socket's error, for the log; empty without one. */
  readonly detail: string;
}

export type HandshakeOutcome = ProvedSocket | RejectedSocket;

interface Run {
  readonly socket: TLSSocket;
  readonly handshake: Handshake;
  readonly runtime: Pick<TransportRuntime, "after">;
  readonly deadlineMs: number;
  /** Called once, later; a proved socket must get its data listener before it returns. */
  readonly done: (outcome: HandshakeOutcome) => void;
}

/** Starts to listen for the other side. Returns how to give up with a reason. */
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
  // `close` settles it. Node leaves a TLS socket open after a damaged record. The listener stays,
  // so this applies after the handshake, too.
  socket.on("error", (error) => {
    detail = error.message;
    socket.destroy();
  });
  socket.on("data", onData).on("close", onClose);
  const cancelDeadline = run.runtime.after(run.deadlineMs, () => reject("deadline"));
  return reject;
}

interface AcceptOptions extends Pick<Run, "runtime" | "deadlineMs" | "done"> {
  readonly handshake: Credentials;
  readonly secure: SecureSockets;
}

type Reject = (reason: RejectionReason) => void;

/** Runs the TLS handshake on an accepted connection, then ours. Returns how to give up. */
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
  const cancelDeadline = run.runtime.after(run.deadlineMs, () => reject("deadline"));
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
  /** Its name in the cluster, which its certificate must have. */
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

/** Connects and proves. Returns how to give up; `done` is called in any case. */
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
    deadlineMs: options.connectMsMax,
    done: (outcome) => {
      const isTls = isShakingHands && outcome.type === "rejected" && outcome.reason === "closed";
      done(isTls ? { type: "rejected", ...tlsRejection(socketError) } : outcome);
    },
  });
  return () => reject("closed");
}
