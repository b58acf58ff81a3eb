/** Test helpers for continuous backups: an archive, the backup tool, and real nodes. */
import assert from "node:assert/strict";
import { execFile, type PromiseWithChild } from "node:child_process";
import { randomUUID } from "node:crypto";
import { globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import type { KVStoreClient } from "@kvcluster/client";
import type { BackupStatus, ShardBackupStatus, TimelineSummary } from "@kvcluster/protocol";
import { segmentName } from "../../../node/src/archive/names.ts";
import { generateRecoveryKey } from "../../../node/src/backup/restore/maintenance.ts";
import { programOf } from "../../program.test-kit.ts";
import { type ClusterOptions, newKey, TestCluster } from "../harness/cluster.test-kit.ts";
import { readRing, sealWith, writeSecretly } from "../harness/key-ring.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import type { Settings, TestNode } from "../harness/node.test-kit.ts";
import { eventually, WAIT_MS } from "../harness/polling.test-kit.ts";

type ToolRun = PromiseWithChild<{ stdout: string; stderr: string }>;

interface Standby {
  readonly statusFile: string;
  log(): string;
  reaches(revision: number): Promise<unknown>;
  promote(plan: object): ToolRun;
  kill(): Promise<unknown>;
}

export type Contents = Record<string, string>;
type Word = string | number;

/** Settings that make a node trim its log almost as soon as possible. */
export const SHORT_LOG = { snapshotCatchupEntries: 10, trimEntries: 10 } as const;

/**
 * Runs the backup tool without an archive's flags.
 * @returns the JSON that it prints
 */
export async function runTool(...words: readonly string[]): Promise<ReturnType<JSON["parse"]>> {
  const tool = programOf("node/src/bin/backup-tool.ts");
  const { stdout } = await promisify(execFile)(process.execPath, [tool, ...words], { env: {} });
  return JSON.parse(stdout);
}

export class TestArchive {
  readonly directory: string = mkdtempSync(join(tmpdir(), "kv-archive-"));
  readonly root: string = join(this.directory, "bucket");
  readonly recoveryKey: string = join(this.directory, "recovery.key");
  url: string = `file://${this.root}`;
  /** The key flags that are passed to the backup tool with each command. */
  keyFlags: readonly string[] = ["--recovery-key", this.recoveryKey];
  readonly clusters: TestCluster[] = [];
  readonly #key = generateRecoveryKey(this.recoveryKey);
  readonly #ending = new AbortController();

  async settings(more: Settings = {}): Promise<Settings> {
    const recoveryKeys = [(await this.#key).recipient];
    // A full backup schedule that never fires during a test.
    const fullSchedule = `0 0 1 ${((new Date().getUTCMonth() + 6) % 12) + 1} *`;
    const fast = { intervalMs: 1000, checkpointMs: 500, fullSchedule };
    return { ...more, backup: { url: this.url, recoveryKeys, ...fast, ...more["backup"] } };
  }

  async #create(options: ClusterOptions): Promise<TestCluster> {
    const settings = await this.settings(options.settings);
    const cluster = new TestCluster({ nodes: 1, ...options, settings });
    this.clusters.push(cluster);
    return cluster;
  }

  /** Starts a cluster, by default of one node, and waits for its first full backup. */
  async start(options: ClusterOptions = {}): Promise<Site> {
    const cluster = await this.#create(options);
    await cluster.form();
    const site = new Site(cluster);
    await archived(site.client);
    return site;
  }

  /** Creates a stopped, empty node whose encryption keys have the default IDs but new values. */
  async blank(options: ClusterOptions = {}): Promise<Site> {
    const cluster = await this.#create(options);
    await wipe(await cluster.addProcess());
    return new Site(cluster);
  }

  /** Runs the backup tool. On failure, the promise rejects with the tool's standard error. */
  spawn(command: string, ...flags: readonly Word[]): ToolRun {
    const program = programOf("node/src/bin/backup-tool.ts");
    const words = [program, command, this.url, ...this.keyFlags, ...flags.map(String)];
    const env = { NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] };
    const options = { env, signal: this.#ending.signal, maxBuffer: 2 ** 28 };
    const running = promisify(execFile)(process.execPath, words, options);
    running.catch(() => undefined);
    return running;
  }

  async run<T = Record<string, unknown>>(command: string, ...flags: readonly Word[]): Promise<T> {
    return JSON.parse((await this.spawn(command, ...flags)).stdout);
  }

  async list(): Promise<readonly TimelineSummary[]> {
    return (await this.run<{ timelines: TimelineSummary[] }>("list")).timelines;
  }

  /** Dumps the archive's contents, and checks that each key appears once, in order. */
  async dump(to: Word = "latest", ...flags: readonly Word[]): Promise<Contents> {
    const { stdout } = await this.spawn("dump", "--to", to, ...flags);
    const rows = stdout
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    assert.partialDeepStrictEqual(rows.pop(), { end: true, keys: rows.length });
    const pairs = rows.map((row) => [atob(row.keyBase64), atob(row.valueBase64)]);
    const keys = pairs.map(([key]) => key);
    assert.deepEqual(keys, [...new Set(keys)].sort());
    return Object.fromEntries(pairs);
  }

  /** Restores the archive into a cluster of one node, replacing its data, and starts it. */
  async restore(site: Site, ...flags: readonly Word[]): Promise<void> {
    await wipe(site.node);
    await this.run("restore", "--config", site.node.configFile, ...flags);
    await site.restart();
  }

  /** Runs a standby in a blank node's directory. */
  follow(node: TestNode, ...flags: readonly Word[]): Standby {
    const [planFile, statusFile] = [`${node.configFile}.plan`, `${node.configFile}.status`];
    const files = ["--config", node.configFile, "--plan-file", planFile];
    const ended = this.spawn(
      "restore",
      "--follow",
      ...files,
      "--status-file",
      statusFile,
      ...flags,
    );
    let log = "";
    ended.child.stderr?.on("data", (chunk) => {
      log += chunk;
    });
    const has = (revision: number) =>
      JSON.parse(readFileSync(statusFile, "utf8")).revision >= revision;
    return {
      statusFile,
      log: () => log,
      reaches: (revision: number) =>
        Promise.race([ended, eventually(`the standby has ${revision}`, () => has(revision))]),
      kill: () => {
        ended.child.kill("SIGKILL");
        return assert.rejects(ended).then(() => rmSync(statusFile, { force: true }));
      },
      promote: (plan: object) => {
        writeSecretly(planFile, plan);
        return ended;
      },
    };
  }

  /** Sorted paths of the objects in a directory archive. */
  files(pattern: string): readonly string[] {
    return globSync(join(this.root, pattern))
      .filter((path) => statSync(path).isFile())
      .sort();
  }

  /** Returns the path of the first archived log segment that contains a revision. */
  segmentOf(revision: number): string {
    const has = (path: string): boolean =>
      (segmentName.read(basename(path))?.revision ?? 0) >= revision;
    return this.files("*/log/*/*").find(has) ?? assert.fail(`no segment has ${revision}`);
  }

  async destroy(): Promise<void> {
    this.#ending.abort();
    for (const cluster of this.clusters.toReversed()) await cluster.destroy();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

export class Site {
  readonly cluster: TestCluster;
  readonly node: TestNode;
  readonly client: KVStoreClient;

  constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.node = cluster.nodes[0] ?? assert.fail();
    this.client = cluster.client(cluster.nodes, { timeoutMs: WAIT_MS });
  }

  async restart(settings: Settings = {}): Promise<void> {
    await this.node.destroy();
    this.node.start(settings);
    await this.cluster.isReady(this.node);
  }

  /**
   * Writes a key, and waits until the write is restorable.
   * @returns its revision
   */
  async save(key: string, value = ""): Promise<number> {
    const { revision } = await this.client.put(key, value);
    await archived(this.client, revision);
    return revision;
  }

  async until(
    what: string,
    check: (status: ShardBackupStatus) => boolean,
  ): Promise<ShardBackupStatus> {
    return (
      (await statusWhen(this.client, what, ({ shards }) => shards.every(check))).shards[0] ??
      assert.fail()
    );
  }

  async fullBackup(): Promise<ShardBackupStatus> {
    await this.client.admin.startFullBackup();
    return await this.until("the full backup ends", ({ runningFull }) => runningFull === null);
  }

  async rotate(active: string): Promise<void> {
    const ring = readRing(this.node);
    writeSecretly(this.node.keyRing, {
      ...ring,
      active,
      keys: { ...ring.keys, [active]: newKey() },
    });
    await sealWith(this.cluster, active);
  }

  async logRange(): Promise<{ readonly firstIndex: number; readonly lastIndex: number }> {
    const index = (end: string) => metric(this.node, `kvcluster_raft_${end}_index`);
    return { firstIndex: await index("first"), lastIndex: await index("last") };
  }

  /** Creates an archive gap: writes the key `gap` with backups off until the log is trimmed. */
  async makeGap(): Promise<{ readonly revision: number; readonly time: string }> {
    await this.restart({ backup: { url: "" }, log: { ...SHORT_LOG, segmentBytes: 65_536 } });
    const { revision } = await this.client.put("gap", "");
    const [time, { lastIndex }] = [new Date().toISOString(), await this.logRange()];
    await eventually("the log is trimmed", async () => {
      // Write enough that a whole log file is deleted, so a restart can't recover trimmed entries.
      for (const bytes of [70_000, 0, 0, 0, 0]) await this.client.put("gap", "x".repeat(bytes));
      return (await this.logRange()).firstIndex > lastIndex + 20;
    });
    await this.node.terminate();
    await this.restart();
    await this.until("a new period begins", ({ periods }) => periods.length === 2);
    return { revision, time };
  }

  async http(
    method: string,
    path: string,
    { json, key }: { json?: object; key?: string } = {},
  ): Promise<Record<string, unknown>> {
    const headers = {
      authorization: `Bearer ${await this.cluster.adminToken()}`,
      ...(json && { "content-type": "application/json" }),
      ...(key && { "idempotency-key": `"${key}"` }),
    };
    const body = json ? JSON.stringify(json) : null;
    const response = await fetch(`${this.node.clientAddress}${path}`, { method, headers, body });
    return (await response.json()) as Record<string, unknown>;
  }
}

export function statusWhen(
  client: KVStoreClient,
  what: string,
  check: (status: BackupStatus) => boolean,
): Promise<BackupStatus> {
  const ask = async (): Promise<BackupStatus> => {
    const status = await client.admin.backupStatus();
    return check(status) ? status : assert.fail(JSON.stringify(status));
  };
  return eventually(what, ask, { everyMs: 100 });
}

/** Waits until the archive is restorable up to at least the given revision and time. */
export function archived(client: KVStoreClient, revision = 1, timeMs = 0): Promise<BackupStatus> {
  return statusWhen(client, `revision ${revision} is archived`, ({ periods }) =>
    periods.some(({ to }) => to.revision >= revision && to.timeMs >= timeMs),
  );
}

/** Returns a time after all writes so far, and before all later ones. */
export async function moment(): Promise<string> {
  const nowMs = Date.now();
  await eventually("the clock advances", () => Date.now() > nowMs + 20, { everyMs: 10 });
  return new Date(nowMs + 10).toISOString();
}

export async function contentsOf(client: KVStoreClient): Promise<Contents> {
  const contents: Contents = {};
  for await (const entry of client.list({})) contents[entry.keyText()] = entry.text();
  return contents;
}

export async function wipe(node: TestNode): Promise<void> {
  await node.destroy();
  await rm(node.dataDir, { recursive: true, force: true });
}

/** Wipes the nodes and gives them a new key ring, as the loss of a namespace would. */
export async function loseAll(...nodes: readonly TestNode[]): Promise<void> {
  const active = "a-longer-name-than-before";
  const ring = { version: 1, id: randomUUID(), active, keys: { [active]: newKey() } };
  for (const node of nodes) {
    await wipe(node);
    writeSecretly(node.keyRing, ring);
  }
}

/** Flips one bit. A second call repairs the file. */
export function flipBit(path: string = assert.fail("no such object"), position = -1): void {
  const bytes = readFileSync(path);
  const at = (position + bytes.length) % bytes.length;
  bytes[at] = bytes.readUInt8(at) ^ 2;
  writeFileSync(path, bytes);
}

/** Defines a test that has an archive of its own. */
export function scenario(
  title: string,
  run: (archive: TestArchive, t: TestContext) => Promise<void>,
): void {
  test(title, { timeout: 300_000 }, async (t) => {
    const archive = new TestArchive();
    try {
      await run(archive, t);
      for (const cluster of archive.clusters) cluster.assertNoUnexpectedEnd();
    } catch (error) {
      for (const cluster of archive.clusters) cluster.showLogs();
      throw error;
    } finally {
      await archive.destroy();
    }
  });
}
