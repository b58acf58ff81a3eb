/** Preloaded into a node, so that it reaches `NAME.invalid` where the file of that name says. */
import { existsSync, readFileSync } from "node:fs";
import { Socket, type TcpNetConnectOpts } from "node:net";
import { join } from "node:path";

const connect = Socket.prototype.connect as (...args: unknown[]) => Socket;

Socket.prototype.connect = function connectByName(this: Socket, ...args: unknown[]): Socket {
  const options = (Array.isArray(args[0]) ? args[0][0] : args[0]) as TcpNetConnectOpts;
  if (options.host?.endsWith(".invalid")) {
    const file = join(process.env["FIXTURE_DIRECTORY"] ?? "", options.host);
    // Until the peer has a port, dial one that refuses the connection.
    const port = (existsSync(file) && Number(readFileSync(file, "utf8").split(":")[1])) || 1;
    Object.assign(options, { host: "127.0.0.1", port });
  }
  return connect.apply(this, args);
};
