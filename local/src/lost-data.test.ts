import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { openClusterDirectory } from "./cluster-directory.ts";
import { readLaunchSettings } from "./launch-settings.ts";
import { adviseWithoutData } from "./lost-data.ts";

const url = "s3://bucket/it's?region=a&pathStyle=true";

function archivedCluster(t: TestContext) {
  const path = mkdtempSync(join(tmpdir(), "kv lost-"));
  t.after(() => rmSync(path, { recursive: true }));
  const settings = readLaunchSettings({ KV_DATA: path, BALANCER_PORT: "7000" }, path);
  const directory = openClusterDirectory(settings, 5);
  directory.update({ clusterId: "c", timeline: "t", archive: { url, recipient: "age1" } });
  directory.release();
  writeFileSync(directory.secrets.recoveryKey, "");
  return { path, settings, record: directory.record, secrets: directory.secrets };
}

test("after a local cluster loses its data, the printed advice is a command that restores it into a new directory", (t) => {
  const cluster = archivedCluster(t);
  const advice = adviseWithoutData(cluster);
  const [, variables] = /^ {2}(.*) make run$/m.exec(advice) ?? assert.fail(advice);
  const names = "NODES BALANCER_PORT KV_DATA ARCHIVE RESTORE_TIMELINE RECOVERY_KEY";
  const values = execFileSync("sh", ["-c", `${variables} printenv ${names}`], { encoding: "utf8" });
  const expected = ["5", "7000", `${cluster.path}-restored`, url, "t", cluster.secrets.recoveryKey];
  assert.deepEqual(values.trimEnd().split("\n"), expected);
  assert.match(advice, /Don't delete or move .*: the recovery key is inside it/);
  rmSync(cluster.secrets.recoveryKey);
  assert.match(adviseWithoutData(cluster), /recovery key .* is missing/);
});

test("after a lost key ring or a damaged cluster.json, the advice is to restore the archive", (t) => {
  const { path, settings, secrets } = archivedCluster(t);
  const open = () => openClusterDirectory(settings, 3);
  rmSync(secrets.keyRing);
  assert.throws(open, /the archive s3:.*make run.*recovery key is inside/s);
  writeFileSync(join(path, "cluster.json"), "{");
  assert.throws(open, /ARCHIVE=URL .*make run.*recovery key is inside/s);
});

test("RESTORE_TO accepts an age, and converts it to a fixed time at startup", () => {
  const read = (RESTORE_TO: string) =>
    readLaunchSettings({ RESTORE: "file:///a", RESTORE_TO }, "/", 120_000).restoreTo;
  assert.equal(read("1m"), "1970-01-01T00:01:00.000Z");
  assert.throws(() => read("yesterday"), /RESTORE_TO must be a revision/);
});
