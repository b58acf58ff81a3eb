/** Renders the charts as dependencies of another chart (docs/operations/subchart.md). */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseAllDocuments } from "yaml";
import { childNames, userSecretName } from "../../../operator/src/model/names.ts";
import { assembleParentChart } from "../harness/parent-chart.test-kit.ts";
import { clusterChart, helms, imageValues, type Rendered, render, root } from "./helm.test-kit.ts";

const chart = assembleParentChart();
const page = readFileSync(join(root, "docs/operations/subchart.md"), "utf8");
const documented = Object.fromEntries(
  [...page.matchAll(/^\| `kvcluster\.store\.(\w+)` \| `(.+?)`/gm)].map((row) => row.slice(1)),
);

// Renders each documented template. The parent also defines what `helm create kvcluster` would.
writeFileSync(
  join(chart, "templates/names.yaml"),
  `{{- define "kvcluster.name" }}parent{{ end }}
{{- define "kvcluster.fullname" }}parent{{ end }}
{{- with .Subcharts.etcd }}
apiVersion: v1
kind: ConfigMap
metadata: { name: names }
data:
${Object.keys(documented)
  .map((name) => [name, name === "userSecret" ? '(list . "gateway")' : "."])
  .map(
    ([name, argument]) => `  ${name}: {{ include "kvcluster.store.${name}" ${argument} | quote }}`,
  )
  .join("\n")}
{{- end }}
`,
);

interface Manifest extends Rendered {
  readonly data?: Readonly<Record<string, string>>;
  readonly spec?: {
    readonly image?: string;
    readonly podTemplate?: object;
    readonly template?: {
      readonly spec: {
        readonly imagePullSecrets?: readonly object[];
        readonly containers: readonly {
          readonly image: string;
          readonly env: readonly { readonly name: string; readonly value?: string }[];
        }[];
      };
    };
  };
}

const withOperator = ["enabled=true", ...imageValues].map((value) => `storeOperator.${value}`);

function all(objects: readonly Manifest[], kind: string): readonly Manifest[] {
  return objects.filter((object) => object.kind === kind);
}

function storesIn(objects: readonly Manifest[]): readonly string[] {
  return all(objects, "KVCluster")
    .map(({ metadata }) => metadata.name)
    .toSorted();
}

function operatorIn(objects: readonly Manifest[]) {
  const { imagePullSecrets, containers } =
    all(objects, "Deployment")[0]?.spec?.template?.spec ?? assert.fail("no Deployment");
  const { image, env } = containers[0] ?? assert.fail("no container");
  return { imagePullSecrets, image, env: new Map(env.map(({ name, value }) => [name, value])) };
}

for (const helm of helms) {
  const renderChart = async (path: string, values: readonly string[]): Promise<Manifest[]> => {
    const text = await render({ helm, chart: path, namespace: "default", values });
    return parseAllDocuments(text).flatMap((document) => document.toJS() ?? []);
  };
  const renderParent = (...values: readonly string[]): Promise<Manifest[]> =>
    renderChart(chart, values);

  test(`${helm} names a store after its release, and a dependency also after its alias`, async () => {
    assert.deepEqual(storesIn(await renderChart(clusterChart, [])), ["trial"]);
    const both = await renderParent("sessionStore.enabled=true");
    assert.deepEqual(storesIn(both), ["trial-etcd", "trial-session-store"]);
    const named = ["etcd.enabled=false", "sessionStore.enabled=true", "sessionStore.name=other"];
    assert.deepEqual(storesIn(await renderParent(...named)), ["other"]);
  });

  test(`${helm} rejects a store's name that the API server would reject`, async () => {
    const named = (length: number): string => `etcd.name=${"a".repeat(length)}`;
    await renderParent(named(52));
    await assert.rejects(renderParent(named(53)), /value etcd\.name to at most 52/);
    await assert.rejects(renderParent(named(49), "etcd.spec.sharding.shards=2"), /at most 48/);
    await assert.rejects(renderChart(clusterChart, ["name=1st"]), /named 1st\. Set the value name/);
  });

  test(`${helm} gives a parent chart the documented names, which are the operator's`, async () => {
    const { data = {} } = all(await renderParent(), "ConfigMap")[0] ?? {};
    assert.deepEqual(data, JSON.parse(JSON.stringify(documented).replaceAll("shop-", "trial-")));
    assert.equal(data["caConfigMap"], childNames("trial-etcd").caConfigMap);
    assert.equal(data["userSecret"], userSecretName("trial-etcd", "gateway"));

    const values = ["name=a", "spec.tls.mode=Disabled", "spec.auth.audiences={b}"];
    const plain = all(await renderParent(...values.map((one) => `etcd.${one}`)), "ConfigMap");
    const { etcdUrl, caConfigMap, audience } = plain[0]?.data ?? {};
    assert.deepEqual([etcdUrl, caConfigMap, audience], ["http://a.default.svc:2379", "", "b"]);
  });

  test(`${helm} rejects a parent chart that uses an API or a user that the store lacks`, async () => {
    await assert.rejects(renderParent("etcd.spec.etcd.enabled=false"), /Set etcd\.spec\.etcd/);
    await assert.rejects(renderParent("etcd.spec.auth.users[0].name=a"), /has no user gateway/);
  });

  test(`${helm} applies a parent's registry and pull secrets, and ignores its other global values`, async () => {
    const objects = await renderParent(
      ...withOperator,
      "global.imageRegistry=mirror.example/all,global.other.a=b",
      "global.imagePullSecrets[0]=a,global.imagePullSecrets[1].name=b",
      "storeOperator.nodeImage.repository=kvcluster/node,storeOperator.nodeImage.tag=v1",
      "etcd.spec.image=registry:5000/node:2,etcd.spec.podTemplate.imagePullSecrets[0].name=b",
    );
    const { image, env, imagePullSecrets } = operatorIn(objects);
    assert.match(image, /^mirror\.example\/all\/kvcluster\/operator:/);
    assert.equal(env.get("NODE_IMAGE"), "mirror.example/all/kvcluster/node:v1");
    assert.deepEqual(imagePullSecrets, [{ name: "a" }, { name: "b" }]);
    const { spec } = all(objects, "KVCluster")[0] ?? {};
    assert.equal(spec?.image, "mirror.example/all/node:2");
    assert.deepEqual(spec?.podTemplate, { imagePullSecrets: [{ name: "b" }, { name: "a" }] });
  });

  test(`${helm} gives an operator with a camel-case alias valid names, and only its own namespace`, async () => {
    const objects = await renderParent(...withOperator);
    for (const { metadata } of objects) assert.match(metadata.name, /^[-a-z0-9]+$/);
    assert.equal(operatorIn(objects).env.get("WATCH_NAMESPACES"), "default");
    const readsSecrets = ({ rules = [] }: Manifest): boolean =>
      rules.some(({ resources }) => resources.includes("secrets"));
    assert.deepEqual(
      objects.filter(readsSecrets).map(({ kind }) => kind),
      ["Role"],
    );
  });
}
