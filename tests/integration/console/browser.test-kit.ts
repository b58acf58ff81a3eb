/**
 * A headless browser in front of a real cluster. Any error that a page reports fails its test, such
 * as an exception, a missing file, or a style that the Content Security Policy forbids.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { after, type TestContext } from "node:test";
import { mintToken, readSecret } from "@kvcluster/client";
import type { KvClaim } from "@kvcluster/protocol";
import { type Browser, chromium, type Page } from "playwright-core";
import { browserProgram } from "../../../scripts/suites.ts";
import type { TestCluster } from "../harness/cluster.test-kit.ts";

export const desktop = { width: 1280, height: 800 } as const;
export const phone = { width: 360, height: 740 } as const;

const everything: KvClaim = [{ prefix: "", verbs: ["read", "write", "admin"] }];

let launched: Promise<Browser> | null = null;
after(async () => (await launched)?.close());

/** Returns the browser, which is launched once for each test file. */
function openBrowser(): Promise<Browser> {
  launched ??= chromium.launch({ executablePath: browserProgram, args: ["--no-sandbox"] });
  return launched;
}

export interface VisitOptions {
  /** Base URL of a node or a balancer. */
  readonly address: string;
  /** The path to open, with its query, such as `/console/data?key=a`. */
  readonly path?: string;
  /** The token to sign in with. If it's null, nobody is signed in. */
  readonly token?: string | null;
  readonly theme?: "light" | "dark";
  readonly size?: { readonly width: number; readonly height: number };
  /** The errors that the page may report, for example because the test stops a node. */
  readonly expected?: RegExp;
}

export interface TokenOptions {
  readonly grants?: KvClaim;
  readonly ttlSeconds?: number;
}

export async function tokenFor(
  { secrets }: TestCluster,
  { grants = everything, ttlSeconds = 3_600 }: TokenOptions = {},
): Promise<string> {
  const secret = await readSecret(secrets.tokenSecret);
  return mintToken({ secret, subject: "lena@example.test", ttlSeconds, grants });
}

/** Opens a page. When the test ends, the page is closed and checked for errors. */
export async function visit(t: TestContext, options: VisitOptions): Promise<Page> {
  const { address, path = "/console", token = null, theme = "light", size = desktop } = options;
  const browser = await openBrowser();
  const context = await browser.newContext({ viewport: size, colorScheme: theme });
  const page = await context.newPage();
  const errors: string[] = [];
  const note = (text: string): void => {
    if (options.expected?.test(text) !== true) errors.push(text);
  };
  page.on("pageerror", (error) => note(error.stack ?? error.message));
  page.on("console", (message) => {
    if (message.type() === "error") note(`${message.text()} (${message.location().url})`);
  });
  t.after(async () => {
    await context.close();
    assert.deepEqual(errors, [], "errors that the page reported");
  });
  if (token !== null) {
    // Store the token only once, so that it stays removed after the page has removed it.
    const keep = `if (!sessionStorage.getItem("tests.seen")) {
      sessionStorage.setItem("tests.seen", "1");
      sessionStorage.setItem("kvcluster.token", ${JSON.stringify(token)});
    }`;
    await page.addInitScript(keep);
  }
  // Add a route now, because requests can bypass a page's first route if it's added later.
  await page.route("**/never-requested", (route) => route.abort());
  await page.goto(`${address}${path}`);
  return page;
}

const axePath = createRequire(import.meta.url).resolve("axe-core/axe.min.js");
const axeSource = readFileSync(axePath, "utf8");

interface AxeResult {
  readonly violations: readonly {
    readonly id: string;
    readonly help: string;
    readonly nodes: readonly { readonly html: string; readonly failureSummary?: string }[];
  }[];
}

/** Asserts that the axe accessibility checker finds no violation of any rule. */
export async function assertAccessible(page: Page): Promise<void> {
  // The debugger evaluates this script, so the Content Security Policy doesn't block it.
  await page.evaluate(axeSource);
  const { violations }: AxeResult = await page.evaluate("axe.run(document)");
  const found = violations.flatMap(({ id, help, nodes }) =>
    nodes.map(({ html, failureSummary }) => `${id}: ${help}\n  ${html}\n  ${failureSummary}`),
  );
  assert.deepEqual(found, []);
}

/** Asserts that no element of the page is wider than the window. */
export async function assertFits(page: Page): Promise<void> {
  const [content, window]: [number, number] = await page.evaluate(
    "[document.documentElement.scrollWidth, innerWidth]",
  );
  assert.ok(content <= window, `the page is ${content} px wide, the window ${window} px`);
}

/** Saves a screenshot if `SHOTS` names a directory. */
export async function keepShot(page: Page, name: string): Promise<void> {
  const directory = process.env["SHOTS"];
  if (directory !== undefined) await page.screenshot({ path: join(directory, `${name}.png`) });
}
