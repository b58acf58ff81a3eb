/** `kv login` at a real identity provider, whose tokens real nodes verify. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { statSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { promisify } from "node:util";
import { programOf } from "../../program.test-kit.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import {
  CLIENT_ID,
  signInAt,
  startProvider,
  trustProvider,
} from "../harness/identity-provider.test-kit.ts";

const kv = programOf("cli/src/kv.ts");
const run = promisify(execFile);

/** A token lifetime below the 30 s at which `kv` renews tokens, so every command renews it. */
const TOKEN_SECONDS = 25;

test(
  "kv login signs in with a code from the identity provider, and only one process at a time renews the token",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const directory = makeDirectory(t);
      await using provider = await startProvider({ tokenSeconds: TOKEN_SECONDS });
      const node = await trustProvider(provider, { cluster, verbs: ["read", "write"] });

      const env = { PATH: process.env["PATH"], KV_CONFIG: join(directory, "config.json") };
      const ask = (...args: string[]) => run(process.execPath, [kv, ...args], { env });
      await ask("context", "add", "prod", "--endpoints", node.clientAddress);
      await ask("context", "use", "prod");
      await assert.rejects(ask("login"), /needs --issuer/);
      const args = [kv, "login", "--issuer", provider.issuer, "--client-id", CLIENT_ID];
      const login = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "pipe"] });
      const said = text(login.stdout);
      const [shown] = await once(login.stderr, "data");
      const [, url = ""] = /^Open (\S+)\nand enter the code [A-Z-]+\n$/.exec(String(shown)) ?? [];
      await signInAt(url, "anna");
      const [code] = await once(login, "exit");
      assert.deepEqual([code, await said], [0, "signed in to prod as anna\n"]);
      assert.equal(statSync(join(directory, "logins/prod.json")).mode & 0o777, 0o600);

      // The provider ends the session if any of these processes reuses a refresh token.
      await Promise.all(["a", "b", "c", "d"].map((key) => ask("put", key, "1")));
      assert.equal((await ask("get", "a")).stdout, "1");
      await ask("logout");
      await assert.rejects(
        ask("get", "a"),
        /you aren't signed in to prod: kv --context prod login/,
      );
    },
    { nodes: 1 },
  ),
);
