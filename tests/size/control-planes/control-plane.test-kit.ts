/**
 * An API server with the load of a small cluster. The load has a fixed schedule, so a slow store
 * gets as many requests as a fast one. It never repeats a request.
 */
import assert from "node:assert/strict";
import { ApiServer, type ApiServerOptions } from "../../../bench/compare/api-server.ts";
import { eventually, forEachAtMost, pause } from "../../integration/harness/polling.test-kit.ts";
import { choosePort } from "../../integration/harness/ports.test-kit.ts";
import { Watched } from "../../kubernetes/kubernetes-on-kvcluster/watched.ts";

const PODS = "/api/v1/namespaces/default/pods";
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
const CONFIG_MAPS = "/api/v1/namespaces/default/configmaps";

const NODES = Array.from({ length: 20 }, (_, at) => `node-${at}`);
const CONTROLLERS = ["scheduler", "controller-manager"];
const RESIDENT_PODS = Array.from({ length: 200 }, (_, at) => `resident-${at}`);
const FLOOD_WRITERS = 32;
const FLOOD_VALUE = "x".repeat(8192);

export interface Request {
  readonly isWrite: boolean;
  readonly startedMs: number;
  readonly endedMs: number;
  /** Why the request failed, or null if it succeeded. */
  readonly failure: string | null;
}

function pod(name: string): object {
  const env = Array.from({ length: 20 }, (_, at) => ({ name: `SETTING_${at}`, value: name }));
  return { metadata: { name }, spec: { containers: [{ name: "app", image: "app:1", env }] } };
}

export class ControlPlane implements AsyncDisposable {
  readonly server: ApiServer;
  /** The finished requests of the steady load. */
  readonly requests: Request[] = [];
  readonly #watches: Watched[] = [];
  /** The resource versions of acknowledged creates and updates. */
  readonly #written: string[] = [];
  readonly #tasks: Promise<void>[] = [];
  readonly #renewals = new Map<string, Promise<boolean>>();
  #isLoaded = false;

  private constructor(server: ApiServer) {
    this.server = server;
  }

  /** Starts the API server, creates its objects and watches them. */
  static async start(options: ApiServerOptions): Promise<ControlPlane> {
    const plane = new ControlPlane(await ApiServer.start(options, await choosePort()));
    try {
      await plane.#populate();
      return plane;
    } catch (error) {
      await plane[Symbol.asyncDispose]();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isLoaded = false;
    await Promise.all(this.#watches.map((watch) => watch.close()));
    this.server[Symbol.dispose]();
    await Promise.all(this.#tasks);
  }

  async #populate(): Promise<void> {
    const create = async (path: string, object: object): Promise<void> => {
      await this.#expect("POST", path, object);
    };
    await create("/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "default" } });
    // All tenants use the same names, so a create fails if their keys aren't separate.
    await forEachAtMost(RESIDENT_PODS, 8, (name) => create(PODS, pod(name)));
    const holders = [...NODES, ...CONTROLLERS];
    await forEachAtMost(holders, 8, (name) => create(LEASES, { metadata: { name } }));
    for (const path of [PODS, LEASES]) {
      const { resourceVersion } = JSON.parse(await this.#expect("GET", `${path}?limit=1`)).metadata;
      const url = `${this.server.url}${path}?watch=1&resourceVersion=${resourceVersion}`;
      this.#watches.push(new Watched(url, { authorization: `Bearer ${this.server.token}` }));
    }
  }

  /**
   * Starts the steady load.
   * @param phase from 0 to 1, so that tenants don't write in step
   */
  startLoad(phase: number): void {
    this.#isLoaded = true;
    const every = (periodMs: number, task: (round: number) => Promise<unknown>): void => {
      this.#tasks.push(this.#repeat(periodMs, phase, task));
    };
    const renewEach = (names: readonly string[], periodMs: number): void =>
      every(periodMs / names.length, (round) => this.#renew(`${names[round % names.length]}`));
    renewEach(NODES, 10_000);
    renewEach(CONTROLLERS, 2_000);
    every(2_000, (round) => this.#runPod(`job-${round}`));
    every(5_000, () => this.#send("GET", `${PODS}?limit=50`));
  }

  async stopLoad(): Promise<void> {
    this.#isLoaded = false;
    await Promise.all(this.#tasks);
  }

  /**
   * Rewrites ConfigMaps as fast as it can, until `stop` aborts.
   * @returns the successful writes
   */
  async flood(stop: AbortSignal): Promise<number> {
    let writes = 0;
    const write = async (_: unknown, writer: number): Promise<void> => {
      const metadata = { name: `flood-${writer}` };
      await this.#expect("POST", CONFIG_MAPS, { metadata });
      for (let round = 0; !stop.aborted; round += 1) {
        const object = { metadata, data: { value: `${round}${FLOOD_VALUE}` } };
        const { status } = await this.server.ask("PUT", `${CONFIG_MAPS}/${metadata.name}`, object);
        if (status === 200) writes += 1;
      }
    };
    await Promise.all(Array.from({ length: FLOOD_WRITERS }, write));
    return writes;
  }

  /** Returns how often the API server has filled a watch cache. Each relist adds one. */
  async cacheInitializations(): Promise<number> {
    const lines = (await this.#expect("GET", "/metrics")).split("\n");
    const total = lines
      .filter((line) => line.startsWith("apiserver_watch_cache_initializations_total"))
      .reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
    assert.ok(total > 0, "the API server doesn't report its watch caches");
    return total;
  }

  /** Waits until the watches have reported every acknowledged create and update. */
  async watchesCatchUp(): Promise<void> {
    await eventually("the watches report every write", () => {
      const reported = new Set(this.#watches.flatMap(({ versions }) => versions));
      return this.#written.every((version) => reported.has(version));
    });
  }

  async #repeat(periodMs: number, phase: number, task: (round: number) => Promise<unknown>) {
    const firstMs = performance.now() + phase * periodMs;
    const started: Promise<unknown>[] = [];
    for (let round = 0; ; round += 1) {
      await pause(Math.max(0, firstMs + round * periodMs - performance.now()));
      if (!this.#isLoaded) break;
      started.push(task(round));
    }
    await Promise.all(started);
  }

  /** Renews a Lease after its previous renewal, as its holder does. Overlapping ones conflict. */
  #renew(name: string): Promise<boolean> {
    const previous = this.#renewals.get(name) ?? Promise.resolve(true);
    const renewal = previous.then(() => {
      const spec = { renewTime: new Date().toISOString().replace("Z", "000Z") };
      return this.#send("PATCH", `${LEASES}/${name}`, { spec });
    });
    this.#renewals.set(name, renewal);
    return renewal;
  }

  async #runPod(name: string): Promise<void> {
    const path = `${PODS}/${name}`;
    if (!(await this.#send("POST", PODS, pod(name)))) return;
    await this.#send("GET", path);
    await this.#send("PATCH", `${path}/status`, { status: { phase: "Succeeded" } });
    await this.#send("DELETE", path);
  }

  /**
   * Sends a request of the steady load, and records its result.
   * @returns whether it succeeded
   */
  async #send(method: string, path: string, object?: object): Promise<boolean> {
    const startedMs = performance.now();
    let failure: string | null = null;
    try {
      const body = await this.#expect(method, path, object);
      if (object !== undefined) this.#written.push(JSON.parse(body).metadata.resourceVersion);
    } catch (error) {
      failure = String(error);
    }
    const endedMs = performance.now();
    this.requests.push({ isWrite: method !== "GET", startedMs, endedMs, failure });
    return failure === null;
  }

  async #expect(method: string, path: string, object?: object): Promise<string> {
    const { status, body } = await this.server.ask(method, path, object);
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${body}`);
    return body;
  }
}
