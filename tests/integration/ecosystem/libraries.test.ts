/** Tests watches and locks with third-party etcd client libraries for Python and Node. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";
import { fromDebian, fromNpm, programs } from "./install.test-kit.ts";
import { DEADLINE, onSite, readWrite } from "./site.test-kit.ts";

// Both Python libraries keep their locks under /locks/.
for (const [library, prefix] of [
  ["etcd3gw", "/locks/etcd3gw/"],
  ["etcd3", "/locks/python/"],
] as const) {
  test(`the library python3-${library} can watch keys and take locks`, DEADLINE, async (t) => {
    fromDebian(`python3-${library}`);
    await onSite(t, { users: { app: readWrite(prefix) }, hasTls: true }, async (site) => {
      const command = ["/usr/bin/python3", join(programs, `use-${library}.py`)];
      const { ended } = site.start(command, { env: site.environmentOf("app"), timeout: 60_000 });
      assert.equal(await ended, 0);
    });
  });
}

test("the npm library etcd3 can watch keys and take locks", DEADLINE, async (t) => {
  const { Etcd3, ...errors } = fromNpm("etcd3", "1.1.2");
  await onSite(t, { users: { app: readWrite("app/") } }, async ({ endpoints, passwordOf }) => {
    const [first, second, wrong] = [passwordOf("app"), passwordOf("app"), "wrong"].map(
      (password) => new Etcd3({ hosts: endpoints, auth: { username: "app", password } }),
    );
    try {
      await assert.rejects(wrong.get("app/key").string(), errors.EtcdAuthenticationFailedError);
      await assert.rejects(first.get("other/key").string(), errors.EtcdPermissionDeniedError);

      const watcher = await first.watch().prefix("app/").create();
      const [[event]] = await Promise.all([once(watcher, "put"), second.put("app/key").value("1")]);
      assert.equal(String(event.value), "1");
      await watcher.cancel();

      const held = await first.lock("app/lock").acquire();
      await assert.rejects(second.lock("app/lock").acquire(), errors.EtcdLockFailedError);
      await held.release();
      assert.equal(await second.lock("app/lock").do(() => "locked"), "locked");
    } finally {
      for (const client of [first, second, wrong]) client.close();
    }
  });
});
