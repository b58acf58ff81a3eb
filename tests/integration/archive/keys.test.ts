/** Tests that encryption keys outlive the cluster, and that the bucket is useless without them. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { readRing } from "../harness/key-ring.test-kit.ts";
import { contentsOf, loseAll, scenario } from "./archive.test-kit.ts";

scenario(
  "after two key rotations, a store can be restored from only the bucket and a recovery key",
  async (archive) => {
    const site = await archive.start();
    const user = await site.client.admin.putUser("secret-user", { roles: ["root"] });
    for (const key of ["key-2", "key-3", null]) {
      for (const bytes of [0, 900, 970, 1000, 70_000, 1_000_000])
        await site.client.put(`secret-name/${key}/${bytes}`, "".padEnd(bytes, "secret-value"));
      if (key !== null) await site.rotate(key);
      if (key === "key-2") await site.fullBackup();
    }
    await site.save("last");
    await site.until("all keys are needed", ({ keysNeeded }) => keysNeeded.length === 3);
    const [expected, keys] = [
      await contentsOf(site.client),
      Object.values(readRing(site.node).keys),
    ];
    await loseAll(site.node);
    for (const path of archive.files("**")) {
      const stored = path + readFileSync(path, "latin1");
      for (const secret of ["secret-", ...keys, ...keys.map(atob)])
        assert.ok(!stored.includes(secret), path);
    }
    await archive.restore(site);
    assert.deepEqual(await contentsOf(site.client), expected);
    assert.deepEqual(await site.client.admin.users(), [user]);
    await site.save("last");
    archive.keyFlags = ["--key-ring", site.node.keyRing];
    assert.deepEqual(await archive.dump(), expected);
  },
);
