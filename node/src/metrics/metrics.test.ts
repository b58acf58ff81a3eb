import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleBackupStatus } from "../../testing/archive/sample-status.ts";
import { leaderStatus, makeSources, parseExposition } from "../../testing/metrics/metrics.ts";
import { Metrics, metricGroups } from "./metrics.ts";

const docs = metricGroups.flatMap(({ metrics }) => metrics);

test("/metrics is in Prometheus text format, with each metric's documented type", async () => {
  const metrics = new Metrics(makeSources(() => leaderStatus));
  metrics.finished("GET", "/v1/kv", { kind: "list", code: "OK", durationMs: 2 });
  const page = parseExposition(await metrics.render());
  for (const doc of docs) {
    const parsed = page.get(doc.name);
    assert.ok(parsed !== undefined, `${doc.name} is missing`);
    assert.equal(parsed.type, doc.type, doc.name);
    assert.equal(parsed.help, doc.help);
  }
  const ours = [...page.keys()].filter((name) => name.startsWith("kvcluster_"));
  assert.equal(ours.length, docs.length, "and no other");
  assert.ok(page.has("process_resident_memory_bytes"));
  assert.ok(page.has("nodejs_eventloop_lag_p99_seconds"));
});

test("each metric has its documented labels, with only a few values", async () => {
  const metrics = new Metrics(makeSources(() => leaderStatus));
  metrics.finished("GET", "/v1/kv", { kind: "list", code: "OK", durationMs: 2 });
  const page = parseExposition(await metrics.render());
  for (const doc of docs) {
    const samples = [...(page.get(doc.name)?.samples.keys() ?? [])];
    for (const sample of samples) {
      const labels = [...sample.matchAll(/(\w+)="/g)].map((match) => match[1] ?? "");
      assert.deepEqual(
        labels.filter((label) => label !== "le").sort(),
        [...doc.labels].sort(),
        sample,
      );
    }
    const series = samples.filter((sample) => !sample.includes('le="'));
    assert.ok(series.length <= 32, `${doc.name} has ${series.length} series`);
  }
});

test("each Prometheus metric reports the node's current value, in the unit that the metric's name states", async () => {
  const page = parseExposition(await new Metrics(makeSources(() => leaderStatus)).render());
  const value = (name: string, labels = ""): number | undefined =>
    page.get(name)?.samples.get(name + labels);
  const expected: readonly (readonly [string, string, number])[] = [
    ["kvcluster_has_leader", "", 1],
    ["kvcluster_is_leader", "", 1],
    ["kvcluster_role", '{role="leader"}', 1],
    ["kvcluster_role", '{role="follower"}', 0],
    ["kvcluster_members", '{role="voter"}', 2],
    ["kvcluster_members", '{role="learner"}', 1],
    ["kvcluster_raft_term", "", 7],
    ["kvcluster_proposals_committed_total", "", 90],
    ["kvcluster_proposals_applied_total", "", 88],
    ["kvcluster_proposals_pending", "", 4],
    ["kvcluster_proposals_failed_total", "", 3],
    ["kvcluster_data_age_seconds", "", 0.25],
    ["kvcluster_db_size_bytes", "", 9000],
    ["kvcluster_log_size_bytes", "", 5000],
    ["kvcluster_limited_requests_total", '{limit="watches"}', 7],
    ["kvcluster_audit_entries_total", "", 50],
    ["kvcluster_audit_entries_lost_total", "", 6],
    ["kvcluster_audit_failing", "", 1],
    ["kvcluster_watches", "", 3],
    ["kvcluster_watch_events_total", "", 40],
    ["kvcluster_disk_free_bytes", "", 6000],
    ["kvcluster_disk_size_bytes", "", 20_000],
    ["kvcluster_keys", "", 40],
    ["kvcluster_revision", "", 70],
    ["kvcluster_leases", "", 5],
    ["kvcluster_leases_granted_total", "", 9],
    ["kvcluster_leases_ended_total", '{reason="expired"}', 3],
    ["kvcluster_leases_ended_total", '{reason="revoked"}', 1],
    ["kvcluster_lease_renewals_total", "", 50],
    ["kvcluster_peer_lag_entries", '{peer="node-2"}', 10],
    ["kvcluster_peer_lag_entries", '{peer="node-3"}', 100],
    ["kvcluster_peer_active", '{peer="node-3"}', 0],
    ["kvcluster_peer_round_trip_seconds", '{peer="node-2"}', 0.0015],
    ["kvcluster_peer_connected", '{peer="id-9"}', 0],
    ["kvcluster_auth_failures_total", '{reason="tokenMissing"}', 0],
    ["kvcluster_auth_files_stale", '{source="policies"}', 1],
    ["kvcluster_keyring_active_key_info", '{key_id="k2"}', 1],
    ["kvcluster_phase", '{phase="serving"}', 1],
    ["kvcluster_build_info", `{version="1.2.3",node_version="${process.version}"}`, 1],
  ];
  for (const [name, labels, metric] of expected) assert.equal(value(name, labels), metric, name);
  assert.equal(value("kvcluster_peer_round_trip_seconds", '{peer="id-9"}'), undefined);
});

test("a blank node serves metrics, and omits unknown values instead of using 0", async () => {
  const page = parseExposition(await new Metrics(makeSources(null)).render());
  const samples = (name: string): number | undefined => page.get(name)?.samples.size;
  for (const name of ["kvcluster_keys", "kvcluster_has_leader", "kvcluster_node_info"]) {
    assert.equal(samples(name), 0, name);
  }
  assert.equal(page.get("kvcluster_phase")?.samples.get('kvcluster_phase{phase="blank"}'), 1);
  assert.equal(page.get("kvcluster_ready")?.samples.get("kvcluster_ready"), 0);
});

test("each scrape reads the node's state exactly once", async () => {
  let reads = 0;
  const metrics = new Metrics(
    makeSources(() => {
      reads += 1;
      const state = { ...leaderStatus.state, keys: reads };
      return { ...leaderStatus, state };
    }),
  );
  const [first, second] = await Promise.all([metrics.render(), metrics.render()]);
  assert.equal(reads, 1, "scrapes that come together share a page");
  assert.equal(first, second);
  const third = parseExposition(await metrics.render());
  assert.equal(third.get("kvcluster_keys")?.samples.get("kvcluster_keys"), 2);
});

test("a failed scrape doesn't affect the next one", async () => {
  let broken = true;
  const metrics = new Metrics(
    makeSources(() => {
      if (broken) throw new Error("not now");
      return leaderStatus;
    }),
  );
  await assert.rejects(metrics.render(), /not now/);
  broken = false;
  assert.match(await metrics.render(), /kvcluster_keys 40/);
});

test("the metrics of a removed peer disappear", async () => {
  const status = structuredClone(leaderStatus);
  const metrics = new Metrics(makeSources(() => status));
  assert.match(await metrics.render(), /kvcluster_peer_lag_entries\{peer="node-3"\}/);
  Object.assign(status.raft, { progress: status.raft.progress.slice(0, 1) });
  assert.doesNotMatch(await metrics.render(), /kvcluster_peer_lag_entries\{peer="node-3"\}/);
});

test("storage latencies are recorded in their histograms as they are observed", async () => {
  const metrics = new Metrics(makeSources(() => leaderStatus));
  metrics.observeLogSync(0.003, 1, 100);
  metrics.observeLogSync(20, 1, 100);
  metrics.observeApply(0.0002);
  const page = await metrics.render();
  assert.match(page, /kvcluster_log_sync_duration_seconds_bucket\{le="0.005"\} 1\n/);
  assert.match(page, /kvcluster_log_sync_duration_seconds_bucket\{le="10"\} 1\n/);
  assert.match(page, /kvcluster_log_sync_duration_seconds_bucket\{le="\+Inf"\} 2\n/);
  assert.match(page, /kvcluster_apply_duration_seconds_count 1\n/);
});

test("metric names follow the Prometheus conventions", () => {
  for (const { name, type, unit, help } of docs) {
    assert.match(name, /^kvcluster_[a-z][a-z_]*$/);
    assert.equal(name.endsWith("_total"), type === "counter", name);
    const plain = name.replace(/_total$/, "");
    if (unit === "seconds" || unit === "bytes") assert.ok(plain.endsWith(`_${unit}`), name);
    if (unit === "info") assert.ok(plain.endsWith("_info"), name);
    assert.match(help, /^[A-Z0-9].*\.$/, name);
  }
  assert.equal(new Set(docs.map(({ name }) => name)).size, docs.length);
});

test("the metric history continues while the process is out of file descriptors", (t) => {
  const metrics = new Metrics(makeSources(() => leaderStatus));
  metrics.keepHistory(0);
  t.mock.method(process.memoryUsage, "rss", () => {
    throw new Error("EMFILE: too many open files, uv_resident_set_memory");
  });
  metrics.keepHistory(5_000);
  const { stats } = metrics.history(0, 0).series;
  assert.deepEqual([stats.memoryBytes, stats.reads], [[null], [0]]);
});

test("every sample from a node of a sharded store has a shard label", async () => {
  const hot = { shard: 1 };
  const metrics = new Metrics({
    ...makeSources(() => leaderStatus),
    shard: 0,
    sharding: () => ({
      available: [true, false],
      move: { ageMs: 1500, copiedBytes: 10, totalBytes: 40 },
      hotspots: [hot, hot, { shard: 0 }],
    }),
  });
  metrics.finished("GET", "/v1/kv", { kind: "list", code: "OK", durationMs: 2 });
  const page = parseExposition(await metrics.render());
  const samples = [...page.values()].flatMap((metric) => [...metric.samples]);
  for (const [sample] of samples) assert.match(sample, /[{,]shard="0"/);
  assert.deepEqual(
    samples.filter(([sample]) => sample.startsWith("kvcluster_shard_")),
    [
      ['kvcluster_shard_available{target="0",shard="0"}', 1],
      ['kvcluster_shard_available{target="1",shard="0"}', 0],
      ['kvcluster_shard_hotspots{target="1",shard="0"}', 2],
      ['kvcluster_shard_hotspots{target="0",shard="0"}', 1],
      ['kvcluster_shard_move_age_seconds{shard="0"}', 1.5],
      ['kvcluster_shard_move_copied_bytes{shard="0"}', 10],
      ['kvcluster_shard_move_size_bytes{shard="0"}', 40],
    ],
  );
});

test("backup metrics are absent while a node can't know them", async () => {
  const problems = [{ task: "delete", code: "AccessDenied", message: "" }] as const;
  const leader = { ...sampleBackupStatus(1e9), problems };
  const scrape = async (status: typeof leader | null): Promise<string[]> => {
    const backup = { status, gaps: 1, requests: [{ call: "put", outcome: "ok", count: 7 }] };
    const page = await new Metrics({ ...makeSources(null), backup: () => backup }).render();
    return page.match(/(?<=^kvcluster_backup_).*/gm) ?? [];
  };
  const counters = ["gaps_total 1", 'requests_total{call="put",outcome="ok"} 7'];
  assert.deepEqual(await scrape(null), counters);
  assert.doesNotMatch(String(await scrape({ ...leader, isListed: false })), /restorable|last_/);
  const untested = (await scrape({ ...leader, lastTest: null })).filter((one) => /test/.test(one));
  assert.deepEqual(untested, ["last_test_timestamp_seconds 0"]);
  assert.deepEqual(await scrape(leader), [
    ...["lag_seconds 2.5", "log_usage_ratio 0.01", "restorable 1"],
    ...["restorable_since_timestamp_seconds 812800", "periods 2"],
    ...["last_full_timestamp_seconds 985600", "last_full_size_bytes 496000000"],
    ...["next_full_timestamp_seconds 1072000", "last_test_timestamp_seconds 928000"],
    ...["last_test_duration_seconds 42", "last_test_failed 0"],
    ...["log", "full", "list"].map((task) => `failing{task="${task}"} 0`),
    ...['failing{task="delete"} 1', ...counters],
  ]);
});
