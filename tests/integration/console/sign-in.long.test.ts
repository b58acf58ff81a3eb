/** People sign in to the console at a real identity provider, whose tokens a real node verifies. */
import { test } from "node:test";
import type { Page } from "playwright-core";
import { shareCluster } from "../harness/cluster.test-kit.ts";
import {
  CONSOLE_CLIENT_ID,
  startProvider,
  trustProvider,
} from "../harness/identity-provider.test-kit.ts";
import { assertAccessible, keepShot, phone, visit } from "./browser.test-kit.ts";

const scenario = shareCluster({ nodes: 1 });

/** Signs in on the identity provider's login and consent pages, as a person would. */
async function signInAs(page: Page, name: string): Promise<void> {
  await page.getByPlaceholder("Enter any login").fill(name);
  await page.getByPlaceholder("and password").fill("any");
  await page.getByRole("button", { name: "Sign-in" }).click();
  await page.getByRole("button", { name: "Continue" }).click();
}

test(
  "an identity provider signs people in, and leads them back to the page that they wanted",
  scenario(async (cluster, t) => {
    const [{ clientAddress: address } = { clientAddress: "" }] = cluster.nodes;
    await using provider = await startProvider({ tokenSeconds: 600, consoleAddress: address });
    const verbs = ["read", "write", "admin"] as const;
    await trustProvider(provider, { cluster, verbs, key: { consoleClientId: CONSOLE_CLIENT_ID } });
    const path = "/console/access?verb=read&key=a";
    const page = await visit(t, { address, path });
    await page.route(/fonts\.googleapis\.com/, (route) => route.fulfill({ body: "" }));
    await page.getByRole("button", { name: "Sign in with people" }).waitFor();
    await assertAccessible(page);
    await keepShot(page, "sign-in-issuer");
    await page.getByRole("button", { name: "Sign in with people" }).click();
    await signInAs(page, "anna");
    await page.getByText("Signed in as anna").waitFor();
    await page.waitForURL(`${address}${path}`);
    await page.reload();
    await page.getByText("Signed in as anna").waitFor();
  }),
);

test(
  "a user who declines at the identity provider sees an explanation",
  scenario(async (cluster, t) => {
    const [{ clientAddress: address } = { clientAddress: "" }] = cluster.nodes;
    await using provider = await startProvider({ tokenSeconds: 600, consoleAddress: address });
    await trustProvider(provider, {
      cluster,
      verbs: ["read"],
      key: { consoleClientId: CONSOLE_CLIENT_ID },
    });
    const page = await visit(t, { address, size: phone });
    await page.route(/fonts\.googleapis\.com/, (route) => route.fulfill({ body: "" }));
    await page.getByRole("button", { name: "Sign in with people" }).click();
    await page.getByRole("link", { name: "Cancel" }).click();
    await page.getByRole("alert").getByText("Signing in with people failed").waitFor();
    await keepShot(page, "sign-in-declined-phone");
  }),
);
