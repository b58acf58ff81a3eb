/** Sample keys for the console's data page, and a helper that opens the page. */
import type { TestContext } from "node:test";
import type { KvClaim } from "@kvcluster/protocol";
import type { Page } from "playwright-core";
import type { TestCluster } from "../harness/cluster.test-kit.ts";
import { tokenFor, type VisitOptions, visit } from "./browser.test-kit.ts";

const expressPay = {
  enabled: true,
  owner: "team-payments",
  rollout: { percent: 25, countries: ["DE", "AT", "CH"], excludeTenants: ["acme-gmbh"] },
  killSwitch: { errorRatePercent: 1, windowSeconds: 60 },
  ticket: "PAY-2841",
};

const checkout: Readonly<Record<string, unknown>> = {
  "address-autocomplete": { enabled: true, provider: "loqate" },
  "apple-pay": { enabled: true, rollout: { percent: 100 } },
  "cart-reservation-seconds": 900,
  "gift-cards": { enabled: true, maxPerOrder: 3 },
  "guest-checkout": true,
  installments: { enabled: false, ticket: "PAY-2790" },
  "invoice-b2b": { enabled: true, creditLimit: 5000 },
  klarna: { enabled: true, countries: ["DE", "AT"] },
  "loyalty-points": { enabled: true, ratio: 0.02 },
  "one-click": { enabled: false },
  "paypal-v2": { enabled: true, rollout: { percent: 60 } },
  "promo-codes": { enabled: true, stackable: false },
  "retry-declined": { attempts: 2, backoffMs: 400 },
  "save-card": true,
  "sepa-debit": { enabled: true, mandate: "v3" },
  "ship-to-store": { enabled: true, radiusKm: 25 },
  "split-payment": { enabled: false, ticket: "PAY-2655" },
  "tax-preview": { enabled: true, cacheSeconds: 30 },
  twint: { enabled: true, countries: ["CH"] },
};

const others = [
  ...["catalog", "search", "shipping"].map((area) => `flags/${area}/enabled`),
  ...["cart", "inventory", "payments", "pricing"].map((name) => `services/${name}/10.0.0.1:8080`),
  "config/app",
  "ratelimits/api/1",
  "ratelimits/login/1",
  "sessions/1",
];

/** Fills the store with sample keys, one of which has several versions. */
export async function fillStore(cluster: TestCluster): Promise<void> {
  const [node] = cluster.nodes;
  if (node === undefined) throw new Error("the cluster has no node");
  const client = cluster.at(node);
  for (const key of others) await client.put(key, "true");
  for (const [name, value] of Object.entries(checkout)) {
    await client.put(`flags/checkout/${name}`, JSON.stringify(value));
  }
  const { rollout } = expressPay;
  const versions = [
    { ...expressPay, rollout: { ...rollout, percent: 5, countries: ["DE"] } },
    { ...expressPay, rollout: { ...rollout, percent: 10, countries: ["DE", "AT"] } },
    expressPay,
  ];
  for (const version of versions) {
    await client.put("flags/checkout/express-pay", JSON.stringify(version));
  }
}

export interface DataVisit extends Partial<VisitOptions> {
  /** The query string of the page's URL, such as `key=a`. */
  readonly query: string;
  readonly grants?: KvClaim;
}

/** Opens the data page. */
export async function visitData(
  t: TestContext,
  cluster: TestCluster,
  { query, grants, ...options }: DataVisit,
): Promise<Page> {
  const token = await tokenFor(cluster, grants === undefined ? {} : { grants });
  const address = cluster.nodes[0]?.clientAddress ?? "";
  return await visit(t, { address, path: `/console/data?${query}`, token, ...options });
}
