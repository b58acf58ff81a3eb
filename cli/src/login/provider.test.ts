import assert from "node:assert/strict";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { listenOn } from "../../../tests/listen.test-kit.ts";
import { signIn } from "./provider.ts";

test("kv login retries without a default OAuth scope that is denied, but keeps scopes that the user chose", async (t) => {
  const asked: string[] = [];
  const server = createServer(async (request, response) => {
    const send = (status: number, body: object): void => {
      response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
    };
    if (request.method === "GET") {
      const scopes_supported = ["openid", "email", "groups", "offline_access"];
      return send(200, { issuer, scopes_supported, device_authorization_endpoint: issuer });
    }
    const scope = new URLSearchParams(await text(request)).get("scope") ?? "";
    asked.push(scope);
    if (scope.includes("groups")) return send(400, { error: "invalid_scope" });
    send(200, { device_code: "d", user_code: "u", verification_uri: issuer, expires_in: 60 });
  });
  const port = await listenOn(server);
  t.after(() => server.close());
  const issuer: string = `http://127.0.0.1:${port}`;
  const show = () => Promise.reject(new Error("got a code"));

  await assert.rejects(signIn({ issuer, clientId: "kv" }, show, t.signal), /got a code/);
  const chosen = { issuer, clientId: "kv", scopes: "roles, groups" };
  await assert.rejects(signIn(chosen, show, t.signal), /rejects a scope.*--scopes/);
  assert.deepEqual(asked, [
    "openid email groups offline_access",
    "openid email offline_access",
    "openid roles groups offline_access",
  ]);
});
