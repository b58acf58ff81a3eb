/** A planned switch to a standby. */
import assert from "node:assert/strict";
import { once } from "node:events";
import type { RestorePlan } from "@kvcluster/protocol";
import { contentsOf, loseAll, scenario } from "./archive.test-kit.ts";

const DEMOTED = { code: "DEMOTED" };

scenario(
  "a planned switch to a standby loses no write, even after an archive gap and key rotations",
  async (archive) => {
    const [primary, next] = [await archive.start(), await archive.blank()];
    await loseAll(next.node);
    const standby = archive.follow(next.node);
    await standby.reaches(await primary.save("first"));
    await primary.rotate("key-2");
    await primary.makeGap();
    await standby.reaches(await primary.save("second"));
    await primary.rotate("key-3");
    const planning = archive.spawn("plan", "--promote", "planned");
    await once(planning.child.stderr ?? assert.fail(), "data");
    const write = async (): Promise<void> => {
      for (let count = 0; ; count += 1) await primary.client.put(`load/${count}`, "");
    };
    const writing = assert.rejects(write(), DEMOTED);
    const response = await primary.http("PUT", "/v1/kv/once?ttl=600000", { key: "once" });
    await primary.client.admin.demoteCluster();
    await writing;
    const plan: RestorePlan = JSON.parse((await planning).stdout);
    assert.deepEqual(plan.promotion, { lostMsMax: 0, fenceError: "" });
    await standby.promote(plan);
    await next.restart();
    assert.deepEqual(await contentsOf(next.client), await contentsOf(primary.client));
    await next.http("PUT", "/v1/kv/once?ttl=600000", { key: "once" });
    assert.equal((await next.client.get("once"))?.modRevision, response["revision"]);
    await next.save("third");
    assert.deepEqual(await archive.dump(), await contentsOf(next.client));
  },
);
