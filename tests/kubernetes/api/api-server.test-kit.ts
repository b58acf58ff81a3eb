/** A real API server with the CRD and a test namespace, and helpers to submit KVClusters. */

import { join } from "node:path";
import { after, before } from "node:test";
import type { Json, JsonObject } from "../../../operator/src/model/index.ts";
import { createNamespace } from "../harness/admission.test-kit.ts";
import { deleteDefinitions, Kube } from "../harness/kube.test-kit.ts";
import { reachKubernetes } from "../harness/provider.test-kit.ts";
import { isEstablished } from "../harness/waiting.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const crdDirectory = join(root, "crds");
const DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const DEFINITION = `${DEFINITIONS}/kvclusters.kvcluster.io`;
export const sampleFile: string = join(root, "manifests/samples/kvcluster.yaml");

export interface Cause {
  readonly field: string;
  readonly message: string;
}

export type Response =
  | { readonly type: "accepted"; readonly object: JsonObject }
  | { readonly type: "rejected"; readonly causes: readonly Cause[]; readonly message: string };

interface Request {
  readonly method: "POST" | "PUT" | "PATCH";
  readonly path: string;
  readonly body: JsonObject;
  readonly contentType?: string;
}

export class ApiServer {
  readonly namespace: string;
  readonly kube: Kube;
  readonly #hadDefinition: boolean;

  private constructor(kube: Kube, namespace: string, hadDefinition: boolean) {
    this.kube = kube;
    this.namespace = namespace;
    this.#hadDefinition = hadDefinition;
  }

  static async arrive(purpose: string): Promise<ApiServer> {
    await reachKubernetes();
    const kube = await Kube.connect();
    const namespace = `kvtest-${purpose}-${process.pid}`;
    const hadDefinition = (await kube.find(DEFINITION)) !== null;
    const apply = ["apply", "--server-side", "--force-conflicts", "--field-manager=kvcluster-crd"];
    await kube.kubectl([...apply, "-f", crdDirectory]);
    for (const name of [
      "kvclusters.kvcluster.io",
      "kvrestores.kvcluster.io",
      "kvusers.kvcluster.io",
    ]) {
      await isEstablished(name, () => kube.get(`${DEFINITIONS}/${name}`));
    }
    await createNamespace(namespace);
    return new ApiServer(kube, namespace, hadDefinition);
  }

  /** Deletes the namespace. A CRD that existed before is kept, since others may be using it. */
  async leave(): Promise<void> {
    await this.kube.kubectl(["delete", "namespace", this.namespace, "--wait=false"]);
    this.kube.close();
    if (!this.#hadDefinition) await deleteDefinitions("-f", crdDirectory);
  }

  pathOf(name = ""): string {
    const all = `/apis/kvcluster.io/v1alpha1/namespaces/${this.namespace}/kvclusters`;
    return name === "" ? all : `${all}/${name}`;
  }

  /** Creates a KVCluster as a dry run, and returns the API server's response. */
  tryCreate(spec: Json, name = "store"): Promise<Response> {
    const body = this.object(name, spec);
    return this.#ask({ method: "POST", path: `${this.pathOf()}?dryRun=All`, body });
  }

  create(spec: Json, name: string): Promise<Response> {
    return this.#ask({ method: "POST", path: this.pathOf(), body: this.object(name, spec) });
  }

  /** Sends a merge patch as a dry run. */
  tryPatch(name: string, body: JsonObject): Promise<Response> {
    return this.#ask({ method: "PATCH", path: `${this.pathOf(name)}?dryRun=All`, body });
  }

  /** Sends a merge patch for a KVCluster. */
  patch(name: string, body: JsonObject): Promise<Response> {
    return this.#ask({ method: "PATCH", path: this.pathOf(name), body });
  }

  /**
   * Sends a server-side apply.
   * @param path the object's path with a query, such as `?dryRun=All`
   */
  apply(path: string, body: JsonObject): Promise<Response> {
    const managed = `${path}${path.includes("?") ? "&" : "?"}fieldManager=test&force=true`;
    const contentType = "application/apply-patch+yaml";
    return this.#ask({ method: "PATCH", path: managed, body, contentType });
  }

  object(name: string, spec: Json): JsonObject {
    const metadata = { name, namespace: this.namespace };
    return { apiVersion: "kvcluster.io/v1alpha1", kind: "KVCluster", metadata, spec };
  }

  async #ask({ method, path, body, contentType }: Request): Promise<Response> {
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const strict = `${path}${path.includes("?") ? "&" : "?"}fieldValidation=Strict`;
    const init = {
      method,
      headers: { "content-type": contentType ?? type },
      body: JSON.stringify(body),
    };
    const response = await this.kube.send(strict, init);
    const said = JSON.parse(response.body);
    if (response.status < 300) return { type: "accepted", object: said };
    return { type: "rejected", causes: said.details?.causes ?? [], message: said.message };
  }
}

/** Prepares the CRD and a namespace before a file's tests, and cleans up afterwards. */
export function atApiServer(purpose: string): () => ApiServer {
  let server: ApiServer | undefined;
  before(async () => {
    server = await ApiServer.arrive(purpose);
  });
  after(() => server?.leave());
  return () => {
    if (server === undefined) throw new Error("the stage is set in before()");
    return server;
  };
}
