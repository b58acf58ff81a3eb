/** Runs the packed client in other runtimes, in a browser, and through bundlers with their defaults. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { chromium } from "playwright-core";
import { browserProgram } from "../../../scripts/suites.ts";
import { listenOn } from "../../listen.test-kit.ts";
import { installNpm } from "../ecosystem/install.test-kit.ts";
import { DEADLINE, shareCluster } from "../harness/cluster.test-kit.ts";
import { choosePorts } from "../harness/ports.test-kit.ts";
import {
  directory,
  environmentOf,
  install,
  oldestNode,
  run,
  write,
} from "./application.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const bun = `@oven/bun-linux-${process.arch === "x64" ? "x64" : "aarch64"}`;
const deno = `@deno/linux-${process.arch}-glibc`;
const installed = installNpm(
  ...[`${bun}@1.5.0`, `${deno}@2.9.6`, "webpack@5.114.5", "webpack-cli@8.0.0", "vite@8.4.6"],
  ...["rollup@5.2.1", "@rollup/plugin-node-resolve@16.1.0"],
);
const tools = join(installed, "node_modules");
const esbuild = join(root, "node_modules/.bin/esbuild");
await install("client");

const port = await choosePorts(1);
const origin = `http://127.0.0.1:${port}`;
const site = createServer(({ url = "" }, response) => {
  const isScript = url.endsWith(".js");
  response.setHeader("content-type", isScript ? "text/javascript" : "text/html");
  response.setHeader("content-security-policy", "script-src 'self'");
  response.end(isScript ? readFileSync(join(directory, url)) : "<!doctype html>");
});
await listenOn(site, port);
const browser = await chromium.launch({ executablePath: browserProgram, args: ["--no-sandbox"] });
after(() => browser.close().then(() => site.close()));
const onShared = shareCluster({ settings: { cors: { origins: [origin] } } });

async function build(command: string): Promise<void> {
  const { stdout, stderr } = await run(command.split(" "));
  assert.doesNotMatch(stdout + stderr, /warning|externalized|\(!\)/i);
}

const resolver = join(tools, "@rollup/plugin-node-resolve/dist/es/index.js");
const onServers: Readonly<Record<string, readonly [run: string, build?: string]>> = {
  Bun: [`${tools}/${bun}/bin/bun main.js`],
  Deno: [`${tools}/${deno}/deno run --allow-all main.js`],
  esbuild: [`${oldestNode} e.cjs`, `${esbuild} main.js --bundle --platform=node --outfile=e.cjs`],
  "esbuild for ES modules": [
    `${oldestNode} e.js`,
    `${esbuild} main.js --bundle --platform=node --format=esm --minify --outfile=e.js`,
  ],
  webpack: [
    `${oldestNode} dist/w.cjs`,
    `${tools}/.bin/webpack ./main.js --mode production --target node --output-filename w.cjs`,
  ],
  Rollup: [
    `${oldestNode} r.js`,
    `${tools}/.bin/rollup main.js -e ./exercise.cjs -p ${resolver} -o r.js`,
  ],
};

for (const [name, [command, bundler]] of Object.entries(onServers)) {
  test(
    `an application on a server works with ${name}`,
    DEADLINE,
    onShared(async (cluster) => {
      if (bundler !== undefined) await build(bundler);
      const output = await run(command.split(" "), environmentOf(cluster));
      assert.deepEqual(output, { stdout: "all passed", stderr: "" });
    }),
  );
}

/** Loads a script into a page of an origin, and returns the result of an expression there. */
async function inPage(address: string, script: string, expression: string): Promise<unknown> {
  await using page = await browser.newPage();
  await page.goto(address);
  return await page.evaluate(`import("/${script}").then(() => ${expression})`);
}

write("index.html", '<script type="module" src="/page.js"></script>');
write(
  "page.js",
  `import { KVStoreClient } from "@kvcluster/client";
  import exercise from "./exercise.cjs";
  Object.assign(globalThis, { KVStoreClient, exercise });`,
);
const forBrowsers: Readonly<Record<string, string>> = {
  esbuild: `${esbuild} page.js --bundle --outfile=dist/main.js`,
  webpack: `${tools}/.bin/webpack ./page.js --mode production`,
  Vite: `${tools}/.bin/vite build`,
};

for (const [name, bundler] of Object.entries(forBrowsers)) {
  test(
    `a page that ${name} has built works from an allowed origin, and from no other`,
    DEADLINE,
    onShared(async (cluster) => {
      await build(bundler);
      const html = name === "Vite" ? readFileSync(join(directory, "dist/index.html"), "utf8") : "";
      const script = `dist/${/assets\/[^"]+/.exec(html) ?? "main.js"}`;
      const endpoints = environmentOf(cluster)["KV_ENDPOINTS"];
      const options = {
        endpoints,
        auth: { token: cluster.token("shop") },
        limits: { attemptsMax: 3 },
      };
      const store = `new KVStoreClient(${JSON.stringify(options)})`;
      assert.equal(await inPage(origin, script, `exercise(${store})`), "all passed");
      const foreign = inPage(`http://localhost:${port}`, script, `${store}.set("foreign", "")`);
      await assert.rejects(foreign, /cors\.origins has this page's origin/);
      assert.equal(await cluster.client().get("foreign"), null);
    }),
  );
}

test(
  "the program in docs/browser.md prints what is shown",
  DEADLINE,
  onShared(async (cluster) => {
    const guide = readFileSync(join(root, "docs/browser.md"), "utf8");
    const [code = "", expected] = guide.match(/(?<=^```(js|text)\n).*?(?=\n```)/gms) ?? [];
    write("guide.js", code.replace("http://127.0.0.1:6500", `${cluster.nodes[0]?.clientAddress}`));
    await build(`${esbuild} guide.js --bundle --format=esm --outfile=dist/guide.js`);
    await using page = await browser.newPage();
    const body = cluster.token("anna", [{ prefix: "app/", verbs: ["read", "write"] }]);
    await page.route("**/kv-token", (route) => route.fulfill({ body }));
    const lines: string[] = [];
    page.on("console", (message) => message.type() === "log" && lines.push(message.text()));
    await page.goto(origin);
    await page.evaluate('import("/dist/guide.js")');
    assert.equal(lines.join("\n"), expected);
  }),
);
