/**
 * Preloaded into a node so that its local connections use a source address of its own. The fault
 * network identifies the sender by that address, because TLS hides everything else. Linux has all
 * of 127.0.0.0/8. On other systems, the address must be added to the loopback device.
 */
import { type NetConnectOpts, Socket } from "node:net";

export const SOURCE_VARIABLE = "TEST_SOURCE_ADDRESS";

const localAddress = process.env[SOURCE_VARIABLE];
const connect = Socket.prototype.connect as (...args: unknown[]) => Socket;

/** Extracts the options from `connect`'s argument, which may be an array that starts with them. */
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
