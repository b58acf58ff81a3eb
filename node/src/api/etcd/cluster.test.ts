import assert from "node:assert/strict";
import { test } from "node:test";
import { MemberListRequest, MemberListResponse } from "@kvcluster/protocol/etcd";
import { makeEtcd } from "../../../testing/api/grpc/etcd.ts";

test("members are listed with the addresses that clients of etcd can use", async () => {
  await using etcd = await makeEtcd("--listen.etcd=127.0.0.1:2380");
  const call = etcd.call("etcdserverpb.Cluster/MemberList", [
    MemberListRequest,
    MemberListResponse,
  ]);
  const { members } = await etcd.ask(call, { linearizable: true });
  assert.deepEqual(members[0]?.clientURLs, ["http://127.0.0.1:2380"]);
});

test("the member list has a member's advertised address, also for a token without grants", async () => {
  await using etcd = await makeEtcd(
    "--listen.etcd=127.0.0.1:2380",
    "--advertise.etcdAddress=https://kv.example",
  );
  const call = etcd.call(
    "etcdserverpb.Cluster/MemberList",
    [MemberListRequest, MemberListResponse],
    [],
  );
  const { members } = await etcd.ask(call, { linearizable: false });
  assert.deepEqual(members[0]?.clientURLs, ["https://kv.example"]);
});
