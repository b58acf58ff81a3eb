/** Runs `kv` between a real etcd and a cluster, and compares the two through etcd's API. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { TestContext } from "node:test";
import type { Verb } from "@kvcluster/protocol";
import * as messages from "@kvcluster/protocol/etcd";
import { EtcdClient } from "../../../cli/src/copy-etcd/etcd-client.ts";
import { rangeOfPrefix, readKeys } from "../../../cli/src/copy-etcd/etcd-keys.ts";
import { programOf } from "../../program.test-kit.ts";
import type { TestCluster } from "../harness/cluster.test-kit.ts";
import { type Etcd, startEtcd } from "./etcd-server.test-kit.ts";

function tokenOf(
  cluster: TestCluster,
  verbs: readonly Verb[] = ["read", "write", "admin"],
): string {
  const grants = [{ prefix: "", verbs }];
  return cluster.token(verbs.join("-"), grants);
}

export interface RunningKv {
  prints(pattern: RegExp): Promise<void>;
  signal(signal: NodeJS.Signals): void;
  /**
   * Waits for the given exit code, or for a signal if it's null.
   * @returns the output
   */
  exits(code: number | null): Promise<string>;
  /** Sends Ctrl-C to the running `kv` command, and expects it to exit successfully. */
  finish(): Promise<string>;
}

export function startKv(t: TestContext, cluster: TestCluster, args: readonly string[]): RunningKv {
  const env = { KV_TOKEN: tokenOf(cluster) };
  const child = spawn(process.execPath, [programOf("cli/src/kv.ts"), ...args], { env });
  t.after(() => child.kill("SIGKILL"));
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (part) => {
      output += part;
    });
  }
  const closed = once(child, "close");
  const exits = async (code: number | null): Promise<string> => {
    assert.equal((await closed)[0], code, output);
    return output;
  };
  return {
    exits,
    signal: (signal) => child.kill(signal),
    finish: () => {
      child.kill("SIGINT");
      return exits(0);
    },
    prints: async (pattern) => {
      const ended = closed.then(() => assert.match(output, pattern));
      while (!pattern.test(output)) await Promise.race([once(child.stderr, "data"), ended]);
    },
  };
}

function withDefaults<T>(codec: messages.Message<T>, fields: Partial<T>): T {
  return { ...codec.decode(new Uint8Array(0)), ...fields };
}

function spanOf(prefix: string): { key: Uint8Array; rangeEnd: Uint8Array } {
  const { start, end } = rangeOfPrefix(Buffer.from(prefix));
  return { key: start, rangeEnd: end };
}

export function put(key: string, value = "v", lease = 0n): messages.RequestOp {
  const fields = { key: Buffer.from(key), value: Buffer.from(value), lease };
  return { request: { $case: "requestPut", value: withDefaults(messages.PutRequest, fields) } };
}

export function remove(prefix: string): messages.RequestOp {
  return { request: { $case: "requestDeleteRange", value: { ...spanOf(prefix), prevKv: false } } };
}

/** A test client of either etcd or KVCluster. */
export class Store extends EtcdClient {
  /** Writes one revision, and returns it. */
  async write(...success: readonly messages.RequestOp[]): Promise<bigint> {
    const codecs = [messages.TxnRequest, messages.TxnResponse] as const;
    const { header } = await this.call("etcdserverpb.KV/Txn", codecs, {
      compare: [],
      success,
      failure: [],
    });
    return header?.revision ?? 0n;
  }

  /** Puts `hundreds` × 100 keys under a prefix. */
  async fill(prefix: string, hundreds: number): Promise<void> {
    for (let n = 0; n < hundreds; n += 1) {
      await this.write(...Array.from({ length: 100 }, (_, at) => put(`${prefix}${n}/${at}`)));
    }
  }

  async grant(ID: bigint, TTL = 600n): Promise<void> {
    const codecs = [messages.LeaseGrantRequest, messages.LeaseGrantResponse] as const;
    await this.call("etcdserverpb.Lease/LeaseGrant", codecs, { ID, TTL });
  }

  async renew(ID: bigint): Promise<bigint> {
    const codecs = [messages.LeaseKeepAliveRequest, messages.LeaseKeepAliveResponse] as const;
    return (await this.call("etcdserverpb.Lease/LeaseKeepAlive", codecs, { ID })).TTL;
  }

  async remaining(ID: bigint): Promise<bigint> {
    const codecs = [messages.LeaseTimeToLiveRequest, messages.LeaseTimeToLiveResponse] as const;
    return (await this.call("etcdserverpb.Lease/LeaseTimeToLive", codecs, { ID, keys: false })).TTL;
  }

  async list(prefix = "", revision = 0n): Promise<readonly messages.KeyValue[]> {
    const kvs: messages.KeyValue[] = [];
    for await (const kv of readKeys(this, rangeOfPrefix(Buffer.from(prefix)), revision))
      kvs.push(kv);
    return kvs;
  }

  /** Returns the events between two revisions, with previous values. `to` must have an event. */
  async events(from: bigint, to: bigint, prefix = ""): Promise<readonly messages.Event[]> {
    const fields = { ...spanOf(prefix), startRevision: from, prevKv: true };
    const options = { signal: new AbortController().signal, progressMs: 60_000 };
    const parts: (readonly messages.Event[])[] = [];
    for await (const response of this.watch(
      withDefaults(messages.WatchCreateRequest, fields),
      options,
    )) {
      assert.ok(!response.canceled, `compacted at ${response.compactRevision}`);
      parts.push(response.events);
      if (response.events.at(-1)?.kv?.modRevision === to) return parts.flat();
    }
    return assert.fail("the watch was interrupted");
  }
}

export interface Move {
  readonly etcd: Etcd;
  readonly source: Store;
  readonly target: Store;
  /** A client of the target store that isn't an administrator. */
  readonly application: Store;
  /** The URLs of the target store. */
  readonly to: string;
  copy(...flags: readonly string[]): RunningKv;
}

export async function prepareMove(cluster: TestCluster, t: TestContext): Promise<Move> {
  const etcd = await startEtcd(t);
  const urls = cluster.nodes.map(({ etcdAddress }) => `http://${etcdAddress}`);
  const connect = (endpoints: readonly string[], token: string | null): Store => {
    const store = new Store({ endpoints, tls: {}, getToken: async () => token });
    t.after(() => store.close());
    return store;
  };
  return {
    etcd,
    source: connect([etcd.url], null),
    target: connect(urls, tokenOf(cluster)),
    application: connect(urls, tokenOf(cluster, ["read", "write"])),
    to: urls.join(),
    copy: (...flags) => startKv(t, cluster, ["copy-etcd", etcd.url, urls.join(), ...flags]),
  };
}

/** Compares the events since a revision, and the keys at its start, middle and end. */
export async function assertSameHistory(
  { source, target }: Move,
  from: bigint,
  to: bigint,
): Promise<void> {
  for (const revision of [from, (from + to) / 2n, to]) {
    assert.deepEqual(await target.list("", revision), await source.list("", revision));
  }
  assert.deepEqual(await target.events(from, to), await source.events(from, to));
}
