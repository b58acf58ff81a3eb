/**
 * Loaded into a node before its program: its connections to this machine come from an address of
 * their own, by which the network between the nodes knows who dials. TLS hides everything else.
 * Linux has all of 127.0.0.0/8; elsewhere such an address must be added to the loopback device.
 */
import { type NetConnectOpts, Socket } from "node:net";

export const SOURCE_VARIABLE = "TEST_SOURCE_ADDRESS";

const localAddress = process.env[SOURCE_VARIABLE];
const connect = Socket.prototype.connect as (...args: unknown[]) => Socket;

/** What `connect` is called with: options, or a list that begins with them. */
function optionsOf(first: unknown): NetConnectOpts {
  return (Array.isArray(first) ? first[0] : first) as NetConnectOpts;
}

if (localAddress !== undefined) {
  Socket.prototype.connect = function connectFrom(this: Socket, ...args: unknown[]): Socket {
    const options = optionsOf(args[0]);
    if ("host" in options && options.host === "127.0.0.1") Object.assign(options, { localAddress });
    return connect.apply(this, args);
  };
}
