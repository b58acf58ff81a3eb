/** Archives whose keys are rotated, damaged, leaked, or held by a key service. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { generateRecoveryKey } from "../../../node/src/backup/restore/maintenance.ts";
import { TestKms } from "../../../node/testing/crypto/kms-plugin.ts";
import { readRing, writeSecretly } from "../harness/key-ring.test-kit.ts";
import { kv } from "../local/launched.test-kit.ts";
import { contentsOf, flipBit, loseAll, scenario } from "./archive.test-kit.ts";

scenario(
  "a revision in the middle of an encryption key rotation can be restored with the same key ring or a different one",
  async (archive) => {
    const site = await archive.start();
    for (let at = 0; at < 100; at += 1)
      await site.client.put(`large/${at}`, `${at}`.padEnd(250_000));
    const expected = { ...(await contentsOf(site.client)), new: "" };
    await site.rotate("key-2");
    const [{ revision }] = await Promise.all([
      site.client.put("new", ""),
      site.client.put("new", ""),
    ]);
    await site.save("later");
    // Restore first with the same key ring minus the old key, and then with another key ring.
    const ring = readRing(site.node);
    await site.node.kill();
    writeSecretly(site.node.keyRing, { ...ring, keys: { "key-2": ring.keys["key-2"] } });
    const point = ["--to", revision, "--timeline", (await archive.list())[0]?.timeline ?? ""];
    for (let round = 0; round < 2; round += 1) {
      await archive.restore(site, ...point);
      assert.deepEqual(await contentsOf(site.client), expected);
      await loseAll(site.node);
    }
  },
);

scenario(
  "a wrong encryption key with the right ID is reported as a missing key, not as archive damage",
  async (archive) => {
    const site = await archive.start();
    await site.save("key", "value");
    await site.node.kill();
    const other = await archive.blank();
    const [right, wrong] = [archive.keyFlags, `${archive.recoveryKey}.wrong`];
    await generateRecoveryKey(wrong);
    for (const flags of [[], ["--key-ring", other.node.keyRing], ["--recovery-key", wrong]]) {
      archive.keyFlags = flags;
      await assert.rejects(archive.run("test"), /ARCHIVE_KEY_MISSING.*key-1 of ring ring-1/);
    }
    assert.deepEqual(archive.files("*/markers/damaged-*"), []);
    archive.keyFlags = right;
    await archive.restore(other);
    assert.deepEqual(await contentsOf(other.client), { key: "value" });
  },
);

scenario(
  "a full backup repairs the archive's damaged copy of an encryption key",
  async (archive) => {
    const site = await archive.start();
    flipBit(archive.files("*/keys/*")[0]);
    await assert.rejects(archive.run("plan"), /ARCHIVE_KEY_MISSING/);
    await site.fullBackup();
    await site.rotate("key-2");
    await site.save("key");
    assert.deepEqual(await archive.dump(), { key: "" });
    await site.node.kill();
    for (const path of archive.files("*/keys/key-2*")) rmSync(path);
    await assert.rejects(archive.run("plan"), /ARCHIVE_KEY_MISSING.*key-2/);
  },
);

scenario(
  "an external key service is enough to recover the archive's encryption keys, even if it starts late",
  async (archive, t) => {
    const kms = await new TestKms(t).start();
    const settings = { keyService: { socket: kms.socket }, backup: { recoveryKeys: [] } };
    const site = await archive.start({ settings });
    await kms.stop();
    await site.save("first");
    await site.rotate("key-2");
    await site.until("the new key can't be stored", ({ problems }) =>
      problems.some(({ code }) => code === "KEY_SERVICE_UNAVAILABLE"),
    );
    await kms.start();
    await site.save("second");
    await loseAll(site.node);
    await kms.stop();
    archive.keyFlags = [];
    await assert.rejects(archive.run("plan", "--key-service", kms.socket), /key service/);
    const planning = archive.spawn("plan", "--key-service", kms.socket, "--wait-for-key-service");
    await once(planning.child.stderr ?? assert.fail(), "data");
    await kms.start();
    await archive.restore(site, "--plan", (await planning).stdout);
    assert.deepEqual(await contentsOf(site.client), { first: "", second: "" });
  },
);

scenario(
  "after a leaked recovery key is replaced with a post-quantum one, it can't decrypt newer backups",
  async (archive) => {
    const site = await archive.start();
    const revision = await site.save("before");
    await site.save("before", "changed");
    const [leaked, next] = [archive.recoveryKey, `${archive.recoveryKey}.next`];
    await generateRecoveryKey(next, true);
    const env = {
      KV_ENDPOINTS: site.node.clientAddress,
      KV_TOKEN: await site.cluster.adminToken(),
    };
    const words = [
      "backup",
      "replace-key",
      next,
      "--leaked",
      leaked,
      "--key-ring",
      site.node.keyRing,
    ];
    const { code, stderr } = await kv(words, { env });
    assert.equal(code, 0, String(stderr));
    // Restart with the leaked recovery key still configured. It must not decrypt new backups.
    await site.restart();
    await site.save("after");
    await site.fullBackup();
    await assert.rejects(archive.dump(), /ARCHIVE_KEY_MISSING/);
    assert.deepEqual(await archive.dump(revision), { before: "" });
    archive.keyFlags = ["--recovery-key", next];
    assert.deepEqual(await archive.dump(), { before: "changed", after: "" });
    assert.deepEqual(await archive.dump(revision), { before: "" });
  },
);
