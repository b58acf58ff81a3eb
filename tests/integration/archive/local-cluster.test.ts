/** Shows that `make run`, the archiver, the backup tool and `kv backup` are wired together. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import {
  connect,
  contentsOf,
  launch,
  outputOf,
  recoveryKeyOf,
} from "../local/archived.test-kit.ts";

test("a local cluster restores deleted keys from its archive, and a new one restores all data with the recovery key", async () => {
  const ARCHIVE = `file://${makeDirectory()}`;
  const first = await launch({ ARCHIVE });
  const client = await connect(first);
  const { revision } = await client.set("users/anna", "admin");
  await outputOf(first, "backup now");
  await client.deleteRange({ prefix: "users/" });
  await outputOf(first, `backup restore-prefix --prefix users/ --to ${revision} --yes`);
  // Without a flush, this command would wait a minute for the next archive upload.
  await outputOf(first, "backup restore-prefix --all --to 0s --dry-run --timeout 30000");
  await client.set("written", "last");
  assert.equal(await first.interrupt(), 0);

  const second = await launch({ ARCHIVE, RECOVERY_KEY: recoveryKeyOf(first) });
  assert.deepEqual(await contentsOf(await connect(second)), ["users/anna=admin", "written=last"]);
  assert.equal(await second.interrupt(), 0);
});
