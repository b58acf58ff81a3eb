import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import type { Server, Socket } from "node:net";
import { test } from "node:test";
import { Connections } from "./connections.ts";

function listen(max: number) {
  const server = new EventEmitter();
  const busy = new Set<Socket>();
  const connections = new Connections(server as Server, max, () => busy);
  let remotePort = 0;
  const connect = (remoteAddress = "10.0.0.1"): Socket => {
    remotePort += 1;
    const fields = { remoteAddress, remotePort, destroyed: false, writableLength: 0 };
    const socket = Object.assign(new EventEmitter(), fields, {
      destroy: () => {
        socket.destroyed = true;
        socket.emit("close");
      },
    });
    server.emit("connection", socket);
    return socket as unknown as Socket;
  };
  const identify = (socket: Socket, subject: string): Socket => {
    connections.identified(socket, { issuer: "i", subject });
    return socket;
  };
  const idle = (subject: string): Socket => identify(connect(), subject);
  const watching = (subject: string): Socket => {
    const socket = connect();
    busy.add(socket);
    return identify(socket, subject);
  };
  return { connect, identify, idle, watching };
}

/** Returns the indexes of the sockets that were closed. */
function closed(sockets: readonly Socket[]): readonly number[] {
  return sockets.flatMap(({ destroyed }, at) => (destroyed ? at : []));
}

test("a new connection displaces the oldest anonymous one of the most connected address", () => {
  const { connect } = listen(3);
  const sockets = ["a", "b", "b", "b", "c", "d"].map((address) => connect(address));
  assert.deepEqual(closed(sockets), [0, 1, 2]);
  const flooded = listen(3);
  const others = ["a", "b", "b", "b", "b", "b"].map((address) => flooded.connect(address));
  assert.deepEqual(closed(others), [1, 2, 3]);
});

test("anonymous connections never displace authenticated ones, and stay limited", () => {
  const { connect, idle, watching } = listen(2);
  const sockets = [watching("a"), idle("a"), connect(), connect(), connect(), connect()];
  assert.deepEqual(closed(sockets), [2, 3]);
});

test("at the connection limit, a new authenticated connection closes an idle one of the client that has the most", () => {
  const { idle, watching } = listen(4);
  const sockets = [idle("quiet"), watching("greedy"), idle("greedy"), idle("greedy"), idle("new")];
  assert.deepEqual(closed(sockets), [2]);
  sockets.push(idle("greedy"));
  assert.deepEqual(closed(sockets), [2, 3]);
});

test("a client that keeps all its connections busy loses its newest one", () => {
  const { idle, watching } = listen(4);
  const sockets = [idle("quiet"), ...["a", "a", "a", "new"].map(watching)];
  assert.deepEqual(closed(sockets), [3]);
});

test("an authenticated connection over the limit counts as unauthenticated if no idle connection can be closed for it", () => {
  const { connect, identify, watching } = listen(2);
  const sockets = ["a", "b", "c", "c"].map(watching);
  assert.deepEqual(closed(sockets), []);
  sockets[0]?.destroy();
  identify(sockets[2] as Socket, "c");
  for (let count = 0; count < 2; count += 1) connect();
  assert.deepEqual(closed(sockets), [0, 3]);
});

test("a connection that several clients share isn't closed because one of them has too many connections", () => {
  const { identify, idle } = listen(3);
  const sockets = [identify(idle("greedy"), "quiet"), ...["greedy", "greedy", "new"].map(idle)];
  assert.deepEqual(closed(sockets), [1]);
});
