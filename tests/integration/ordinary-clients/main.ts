/**
 * curl, Go, Python and fetch write without retries while nodes restart
 * gracefully. Clients that aren't installed are left out.
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { TestCluster } from "../harness/cluster.test-kit.ts";
import { restartInTurn } from "../harness/ordinary-clients.test-kit.ts";
import { OrdinaryClient, type Target, viaFetch } from "./ordinary-client.test-kit.ts";

const { values } = parseArgs({ options: { restarts: { type: "string", default: "20" } } });
const restarts = Number(values.restarts);

function here(file: string): string {
  return join(import.meta.dirname, file);
}

function isUsable([program = "", ...args]: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: ["ignore", "ignore", "inherit"] }).status === 0;
}

const cluster = new TestCluster();
const goProgram = join(cluster.directory, "go-client");
const candidates = [
  { name: "curl", check: ["curl", "--version"], command: ["bash", here("client.sh")] },
  {
    name: "Go net/http",
    check: ["go", "build", "-o", goProgram, here("client.go")],
    command: [goProgram],
  },
  {
    name: "Python requests",
    check: ["python3", "-c", "import requests"],
    command: ["python3", here("client.py")],
  },
];

const programs = candidates.filter(({ check }) => isUsable(check));
const clients: { readonly name: string; readonly client: OrdinaryClient }[] = [];

function start(target: Target, prefix: string): readonly OrdinaryClient[] {
  const started = [
    ...programs.map(({ name, command }) => ({
      name: `${name} at ${target.base}`,
      client: OrdinaryClient.spawn(`${prefix}program`, command, target),
    })),
    ...[100, 1_000_000].map((valueBytes) => ({
      name: `Node fetch, ${valueBytes} bytes, at ${target.base}`,
      client: OrdinaryClient.start(`${prefix}${valueBytes}`, viaFetch(target), {
        valueBytes,
        pauseMs: 500,
      }),
    })),
  ];
  clients.push(...started);
  return started.map(({ client }) => client);
}

try {
  await cluster.form();
  await restartInTurn(cluster, restarts, start);
  console.log(`${restarts} graceful restarts`);
} catch (error) {
  cluster.showLogs();
  throw error;
} finally {
  await cluster.destroy();
  for (const { name, client } of clients) {
    console.log(`${name}: ${client.requests} requests, ${client.failures.length} failed`);
    for (const failure of client.failures.slice(0, 5)) console.log(`  ${failure}`);
  }
}
process.exitCode = clients.every(({ client }) => client.failures.length === 0) ? 0 : 1;
