/**
 * A client that asks for as much as it can and never waits when it's rejected, a process of its
 * own. Runs until it's killed. Its order is in argv, its token in the environment.
 */
import { openConnections } from "./connections.ts";
import { TOKEN_VARIABLE } from "./load-order.ts";
import type { LoadConnection, Target } from "./protocol.ts";

/** What `parts/flood.ts` asks for. */
export interface FloodOrder {
  readonly endpoints: readonly string[];
  readonly connections: number;
}

const { endpoints, connections }: FloodOrder = JSON.parse(process.argv[2] ?? "");
const token = process.env[TOKEN_VARIABLE] ?? "";
const target: Target = { system: "kvcluster", endpoints, token };
const value = Buffer.alloc(256, 0x61);

function flood(connection: LoadConnection, key: string): void {
  connection.send({ kind: "put", key, value }, () => flood(connection, key));
}

for (const [at, connection] of (await openConnections(target, connections)).entries()) {
  flood(connection, `flood-${at}`);
}
process.stdout.write("flooding\n");
