import assert from "node:assert/strict";
import { test } from "node:test";
import { container, inputsWith } from "../../../../testing/model/desired.ts";
import { mountErrors } from "./volumes.ts";

function withMount(mountPath: string) {
  return inputsWith({ podTemplate: { volumeMounts: [{ name: "scratch", mountPath }] } });
}

function pathsIn(inputs: ReturnType<typeof withMount>): readonly string[] {
  return (container(inputs)["volumeMounts"] as { mountPath: string }[]).map(
    ({ mountPath }) => mountPath,
  );
}

test("a user's mount that would hide a node's data or secrets is omitted and reported", () => {
  const own = pathsIn(inputsWith());
  for (const path of [
    ...["/var/lib/kvcluster/data", "/var/lib/kvcluster/", "//var/lib/x/../kvcluster/./data"],
    "/etc/kvcluster/secrets/keyring/key-ring.json",
  ]) {
    const inputs = withMount(path);
    assert.deepEqual(pathsIn(inputs), own, path);
    assert.match(mountErrors(inputs.cluster).join(), /^spec.podTemplate.volumeMounts: scratch at/);
  }
  for (const path of ["/var/lib/kvcluster-scratch", "/tmp", "/etc/company"]) {
    assert.deepEqual(pathsIn(withMount(path)), [...own, path]);
    assert.deepEqual(mountErrors(withMount(path).cluster), []);
  }
});
