/** Certificates, encryption keys, limits and the audit log, as real nodes report them. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { shareCluster } from "../harness/cluster.test-kit.ts";
import {
  assertAccessible,
  assertFits,
  keepShot,
  phone,
  tokenFor,
  visit,
} from "./browser.test-kit.ts";

const directory = makeDirectory();
const policiesFile = join(directory, "policies.json");
const limits = { requestsPerSecond: 500, bytesPerSecond: 10_485_760, watches: 50 };
const match = { iss: "kvcluster", sub: "*" };
writeFileSync(
  policiesFile,
  JSON.stringify({ policies: [{ name: "all", match, limits, grants: [] }] }),
  {
    mode: 0o600,
  },
);

const scenario = shareCluster({ settings: { auth: { policiesFile }, audit: { file: "-" } } });
const PATH = "/console/security";

test(
  "the security page shows administrators how all members are protected",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster);
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    for (const [name, size] of Object.entries({ desktop: { width: 1280, height: 800 }, phone })) {
      for (const theme of ["light", "dark"] as const) {
        const page = await visit(t, { address, path: PATH, token, size, theme });
        await page.getByRole("heading", { name: /^Values are encrypted/ }).waitFor();
        await page.getByText("Encrypts new values").waitFor();
        await page.getByText("lena@example.test").waitFor();
        for (const node of cluster.nodes) {
          const row = page.getByRole("row").filter({ hasText: node.name });
          await row.filter({ hasText: "Valid" }).waitFor();
          await row.filter({ hasText: "Complete" }).waitFor();
        }
        await assertAccessible(page);
        await assertFits(page);
        await keepShot(page, `security-${name}-${theme}`);
      }
    }
  }),
);

test(
  "the security page isn't offered to non-administrators",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster, { grants: [{ prefix: "", verbs: ["read", "write"] }] });
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    const page = await visit(t, { address, path: PATH, token });
    await page.getByText("Your token lacks “admin”").waitFor();
    assert.equal(await page.getByRole("link", { name: "Security" }).count(), 0);
  }),
);
