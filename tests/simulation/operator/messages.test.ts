/**
 * Tests that docs/operations quotes the messages that users really see. Each situation is
 * simulated, and one of the quotes must match the resulting conditions.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { KVClusterSpec } from "../../../operator/src/model/index.ts";
import { otherOperatorEvent } from "../../../operator/src/reconcile/operator-class.ts";
import { makeSpec } from "../../../operator/testing/model/plan.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { Stage } from "./scenario.test-kit.ts";
import { loseVolume, mutate } from "./scenarios.test-kit.ts";

const root = join(import.meta.dirname, "../../..");

function read(path: string): string {
  return readFileSync(join(root, path), "utf8");
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, " ").trim();
}

/** Returns a page's inline code, code blocks and block quotes, each as one line. */
function quotesIn(page: string): readonly string[] {
  const blocks = [...page.matchAll(/^```\w*\n(.*?)^```$/gms)].map(([, text = ""]) => text);
  const paragraphs = [...page.matchAll(/(?:^> .*\n)+/gm)].map(([text]) =>
    text.replaceAll("> ", ""),
  );
  const spans = [...page.replaceAll(/^```.*?^```$/gms, "").matchAll(/`([^`]+)`/g)];
  return [...blocks, ...paragraphs, ...spans.map(([, text = ""]) => text)].map(oneLine);
}

const pages = ["conditions", "volumes"].map((name) => read(`docs/operations/${name}.md`));
const quotes = pages.flatMap(quotesIn);

/** Reports whether a quote matches a message, with any numbers and with `…` as a wildcard. */
function isQuoted(quote: string, messages: readonly string[]): boolean {
  const pattern = quote
    .replaceAll(/[.*+?^${}()|[\]\\]/g, "\\$&")
    .replaceAll("…", ".*")
    .replaceAll(/\d+/g, "\\d+");
  const expression = new RegExp(pattern);
  return messages.some((message) => expression.test(message.replaceAll("demo", "store")));
}

interface Situation {
  /** Words that identify the quote in the documentation. */
  readonly about: string;
  readonly spec?: Partial<KVClusterSpec>;
  /** Setup that runs before the store is created. */
  readonly before?: (world: World) => void;
  readonly happens?: (world: World) => void;
}

const { storage, repair, service } = makeSpec();

function grow(world: World): void {
  world.editSpec({ storage: { ...storage, size: "20Gi" } });
}

function image(name: string) {
  return (world: World): void => world.editSpec({ image: name });
}

function deleteClaim(world: World): void {
  const claim = world.kubernetes.claimAt(0);
  if (claim !== undefined) claim.isDeleting = true;
}

const situations: Readonly<Record<string, Situation>> = {
  "a pod that fits on no Kubernetes node": {
    about: "Insufficient memory",
    happens: image("huge:1"),
  },
  "a storage class that doesn't exist": {
    about: "moving to storage class",
    happens: (world) => world.editSpec({ storage: { ...storage, storageClassName: "missing" } }),
  },
  "a program that crashes": { about: "CrashLoopBackOff", happens: image("broken:1") },
  "an image that doesn't respond": { about: "does not respond", happens: image("mute:1") },
  "a rolling update that stops": { about: "the rolling update stopped", happens: image("huge:1") },
  "a scale-up that finds no room": {
    about: "nodes are voters; pod",
    happens: (world) => {
      world.kubernetes.unschedulableFrom = 3;
      world.editSpec({ replicas: 5 });
    },
  },
  "a deleted volume claim": { about: "only as long as the pod", happens: deleteClaim },
  "the deleted claim of a single node": {
    about: "it is the only voter",
    spec: { replicas: 1 },
    happens: deleteClaim,
  },
  "a scale-down that would leave deleted claims": {
    about: "too few voters would have durable data",
    spec: { repair: { ...repair, enabled: false } },
    happens: (world) => {
      deleteClaim(world);
      world.editSpec({ replicas: 1 });
    },
  },
  "a deleted peer Secret": {
    about: "which authenticates the nodes",
    happens: ({ secrets }) => void secrets.delete("demo-peer"),
  },
  "a Secret of somebody else": {
    about: "lacks the label",
    before: ({ unmanaged }) => void unmanaged.add("Secret/demo-auth"),
  },
  "a mutating webhook": { about: "changed by a mutating webhook", before: mutate },
  "a forbidden Service": {
    about: "Could not apply Service",
    happens: (world) => {
      const quota = "exceeded quota: services, requested: services.loadbalancers=1";
      const why = `services "demo" is forbidden: ${quota}`;
      world.forbid = ({ kind }) => (kind === "Service" ? why : null);
      world.editSpec({ service: { ...service, labels: { team: "shop" } } });
    },
  },
  "a rejected pod": {
    about: "is rejected by the API server",
    happens: (world) => {
      world.kubernetes.podsMax = 2;
      loseVolume(2)(world);
    },
  },
  "a volume that can't grow": {
    about: "Could not grow claim",
    happens: (world) => {
      world.volumeGrowth = "rejected";
      grow(world);
    },
  },
  "a StatefulSet that would be invalid": {
    about: "Could not recreate the StatefulSet",
    happens: (world) => {
      world.templateError = "spec.template: Invalid value";
      grow(world);
    },
  },
  "a size below that of the volumes": {
    about: "can't shrink",
    spec: { storage: { ...storage, size: "10Gi" } },
    happens: (world) => world.editSpec({ storage: { ...storage, size: "5Gi" } }),
  },
};

/** Collects the conditions' messages until `isFound` accepts them, for some minutes at most. */
async function messagesOf(
  { spec, before, happens }: Situation,
  isFound: (messages: readonly string[]) => boolean,
): Promise<readonly string[]> {
  const stage = new Stage();
  const { world } = stage;
  const messages = new Set<string>();
  before?.(world);
  world.create(spec);
  if (happens !== undefined) await stage.settle("install");
  happens?.(world);
  for (let pass = 0; pass < 80 && !isFound([...messages]); pass += 1) {
    await stage.pass();
    for (const { message } of world.cluster.status?.conditions ?? []) messages.add(message);
  }
  return [...messages];
}

for (const [name, situation] of Object.entries(situations)) {
  test(`the operations docs quote the operator's actual status message for this situation: ${name}`, async () => {
    const meant = quotes.filter((quote) => quote.includes(situation.about));
    assert.ok(meant.length > 0, `docs/operations quotes nothing about "${situation.about}"`);
    const isFound = (seen: readonly string[]): boolean =>
      meant.some((quote) => isQuoted(quote, seen));
    const messages = await messagesOf(situation, isFound);
    assert.ok(isFound(messages), `documented: ${meant.join("\n")}\nseen: ${messages.join("\n")}`);
  });
}

test("the documentation quotes the Event about a cluster that another operator manages", () => {
  const world = new Stage().world;
  world.create();
  const cluster = world.cluster;
  const status = { operatorClass: "kvcluster-system/kvcluster-operator" };
  const event = otherOperatorEvent("team/kvcluster-operator", { ...cluster, status });
  assert.ok(quotes.includes(event?.note ?? ""), `${event?.note}`);
});

test("the documentation quotes why a deletion is rejected", () => {
  const policy = read("charts/kvcluster-operator/templates/retention-policy.yaml");
  const [, message = ""] = /message: >-\n((?: {8}.*\n)+)/.exec(policy) ?? [];
  assert.ok(quotes.includes(oneLine(message)), message);
});
