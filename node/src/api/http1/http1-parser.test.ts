/** Tests the check of Node's private members. every-method.test.ts tests the limits themselves. */
import assert from "node:assert/strict";
import { createServer, IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { limitParsers } from "./http1-parser.ts";

function start(): void {
  limitParsers(createServer(), "connection");
}

/** Hides a member of new connections' parsers, or of their class. Node's own code still sees it. */
function hide(t: TestContext, member: string): void {
  const { emit } = Server.prototype;
  const without = (owner: object) => Object.create(owner, { [member]: { value: undefined } });
  t.mock.method(Server.prototype, "emit", function (this: Server, event: string, socket: Socket) {
    const hadListeners = Reflect.apply(emit, this, [event, socket]);
    const parser: object = Reflect.get(socket, "parser");
    const properties = { constructor: { value: without(parser.constructor) } };
    Reflect.set(socket, "parser", Object.create(without(parser), properties));
    socket.prependListener("close", () => Reflect.set(socket, "parser", parser));
    return hadListeners;
  });
}

test("this version of Node has what the parser's limits need", () => {
  assert.doesNotThrow(start);
});

for (const member of ["kOnBody", "kOnHeaders", "onIncoming", "remove", "_headers"]) {
  test(`a server doesn't start if Node's parser lacks ${member}`, (t) => {
    hide(t, member);
    assert.throws(start, new RegExp(`Node v\\S+ lacks \\w+\\.${member}: use`));
  });
}

test("a server doesn't start if Node's requests lack _dump", (t) => {
  t.mock.property(Object(IncomingMessage.prototype), "_dump", null);
  assert.throws(start, /lacks request\._dump: use/);
});
