/** Loads that run the same through the HTTP API and through etcd's API. */
import { KVStoreClient } from "@kvcluster/client";
import { prefixEnd } from "@kvcluster/protocol";
import { bytes, changedAt, putOf, rangeOf } from "../../../node/testing/api/grpc/requests.ts";
import { GrpcClient } from "../etcd/grpc-client.test-kit.ts";
import type { TestCluster } from "../harness/cluster.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";

export type Api = "HTTP" | "etcd";

export interface Client {
  put(key: string): Promise<unknown>;
  get(key: string): Promise<unknown>;
  list(prefix: string): Promise<unknown>;
  /** Reads a key, and writes it unless it has changed. */
  update(key: string): Promise<unknown>;
  close(): unknown;
}

const value = "v".repeat(200);

function httpClient(node: TestNode, token: string): Client {
  const client = new KVStoreClient({ endpoints: node.clientAddress, auth: { token } });
  return {
    put: (key) => client.put(key, value),
    get: (key) => client.get(key),
    list: (prefix) => Array.fromAsync(client.list({ prefix })),
    update: async (key) => {
      const ifRevision = (await client.get(key))?.modRevision ?? 0;
      await client.put(key, value, { ifRevision }).catch((error) => {
        if (error.code !== "CONDITION_FAILED") throw error;
      });
    },
    close: () => client.close(),
  };
}

function etcdClient(node: TestNode, token: string): Client {
  const client = new GrpcClient(`http://${node.etcdAddress}`, { token });
  const get = (key: string) => client.call("Range", rangeOf(key));
  const newest = { sortTarget: 3, sortOrder: 2, limit: 10n } as const;
  return {
    put: (key) => client.call("Put", putOf(key, value)),
    get,
    list: (prefix) =>
      client.call("Range", rangeOf(prefix, { rangeEnd: prefixEnd(bytes(prefix)), ...newest })),
    update: async (key) => {
      const compare = [changedAt(key, (await get(key)).kvs[0]?.modRevision ?? 0n)];
      await client.call("Txn", {
        compare,
        success: [{ request: { $case: "requestPut", value: putOf(key, value) } }],
        failure: [],
      });
    },
    close: () => client[Symbol.dispose](),
  };
}

export interface Load {
  readonly api: Api;
  readonly subject: string;
  /** The number of concurrent loops on each node. */
  readonly loops: number;
  readonly nodes?: readonly TestNode[];
  step(client: Client, count: number): Promise<unknown>;
}

/** Repeats a step until the result is disposed of, which fails if a request has. */
export function runLoad(cluster: TestCluster, load: Load): AsyncDisposable {
  const { api, subject, loops, nodes = cluster.nodes } = load;
  const connect = api === "HTTP" ? httpClient : etcdClient;
  const clients = nodes.map((node) => connect(node, cluster.token(subject)));
  let [isRunning, count] = [true, 0];
  const repeat = async (client: Client): Promise<void> => {
    while (isRunning) await load.step(client, count++);
  };
  const running = Promise.allSettled(
    clients.flatMap((client) => Array.from({ length: loops }, () => repeat(client))),
  );
  return {
    [Symbol.asyncDispose]: async () => {
      isRunning = false;
      const results = await running;
      await Promise.all(clients.map((client) => client.close()));
      for (const result of results) if (result.status === "rejected") throw result.reason;
    },
  };
}

/** Writes 20,000 keys with a prefix. */
export async function fill(cluster: TestCluster, prefix: string): Promise<void> {
  const client = cluster.client();
  for (let batch = 0; batch < 200; batch += 1) {
    const put = (_: unknown, at: number) =>
      ({ type: "put", key: `${prefix}${batch}-${at}`, value }) as const;
    await client.batch(Array.from({ length: 100 }, put));
  }
}
