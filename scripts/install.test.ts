/** Tests the installer in a temporary project, with fakes of npm, micromamba and Node. */
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { HOST_PLATFORM } from "./node-runtime.js";

const temporary = realpathSync(mkdtempSync(join(tmpdir(), "kv-install-")));
after(() => rmSync(temporary, { recursive: true }));

const CONDA_NODE = ".node/conda-forge-99.1.0/bin/node";
const NPM_NODE = `.node/npm-99.1.0-${HOST_PLATFORM}/bin/node`;

const NPM = `if [ "$1" = pack ]; then cp node.tgz "$4"; exit; fi
rm -rf node_modules; mkdir -p node_modules/rocksdb; touch node_modules/rocksdb/index.js`;
const MICROMAMBA = 'mkdir -p "$5/bin"; cp package/bin/node "$5/bin"';
/** A fake installer that reports its start, and takes a moment to clean up after Ctrl-C. */
const UNTIL_INTERRUPTED = `trap 'sleep 0.3; touch cleaned-up; exit 1' INT
echo started >&2
for _ in $(seq 600); do sleep 0.1; done`;

class Project {
  root = mkdtempSync(join(temporary, "my project-"));

  constructor(machineNode: "new" | "old") {
    for (const name of ["install.js", "node-runtime.js"]) {
      cpSync(join(import.meta.dirname, name), this.path(`scripts/${name}`));
    }
    this.write("package-lock.json", '{"packages":{}}');
    this.write("package/bin/node", "#!/bin/sh\n");
    const archive = execFileSync("tar", ["-czf", "-", "package"], { cwd: this.root });
    this.write("node.tgz", archive);
    const integrity = `sha512-${createHash("sha512").update(archive).digest("base64")}`;
    const npmPackages = { [HOST_PLATFORM]: { name: "fake-node", integrity } };
    this.write("scripts/pinned-node.json", JSON.stringify({ version: "99.1.0", npmPackages }));
    this.setMachineNode(machineNode);
    this.fake("npm", NPM);
    // PATH has only this directory, so that a real micromamba isn't found.
    const tools = "for tool in cp gzip mkdir rm seq sleep tar touch; do command -v $tool; done";
    for (const tool of execFileSync("sh", ["-c", tools]).toString().trim().split("\n")) {
      symlinkSync(tool, this.path(`bin/${tool.split("/").at(-1)}`));
    }
  }

  path(relative: string): string {
    return join(this.root, relative);
  }

  write(relative: string, content: string | Buffer): void {
    mkdirSync(dirname(this.path(relative)), { recursive: true });
    writeFileSync(this.path(relative), content, { mode: 0o755 });
  }

  /** Edits `engines` in package.json so that the running Node is supported ("new") or not. */
  setMachineNode(age: "new" | "old"): void {
    const node = `^${age === "new" ? process.versions.node : "3.0.0"} || >=100.0.0`;
    const manifest = { type: "module", engines: { node }, workspaces: [] };
    this.write("package.json", JSON.stringify(manifest));
  }

  fake(command: string, script: string): void {
    this.write(`bin/${command}`, `#!/bin/sh\necho ${command} "$@" >> calls\n${script}\n`);
  }

  /** Runs the installer. `calls` lists the command lines that the fakes received. */
  install(scope = "all", env = {}): { status: number | null; output: string; calls: string } {
    this.write("calls", "");
    const options = { env: { ...env, PATH: this.path("bin") }, encoding: "utf8" } as const;
    const ran = spawnSync(process.execPath, [this.path("scripts/install.js"), scope], options);
    const calls = readFileSync(this.path("calls"), "utf8");
    return { status: ran.status, output: ran.stdout + ran.stderr, calls };
  }

  async interruptInstall(): Promise<void> {
    const child = spawn(process.execPath, [this.path("scripts/install.js"), "all"], {
      env: { PATH: this.path("bin") },
      stdio: ["ignore", "ignore", "pipe"],
    });
    await once(child.stderr, "data");
    child.kill("SIGINT");
    const [code] = await once(child, "exit");
    assert.deepEqual([code, existsSync(this.path("cleaned-up"))], [1, true]);
  }

  get linkedNode(): string {
    return realpathSync(this.path("node_modules/.bin/node"));
  }
}

test("a machine's Node that is new enough is used, and no other is downloaded", () => {
  const project = new Project("new");
  project.fake("micromamba", MICROMAMBA);
  assert.match(project.install().calls, /^npm ci .*\n$/);
  assert.equal(project.linkedNode, process.execPath);
  assert.deepEqual(project.install(), { status: 0, output: "", calls: "" });
});

test("micromamba installs Node once, from conda-forge only", () => {
  const project = new Project("old");
  project.fake("micromamba", MICROMAMBA);
  assert.match(
    project.install().calls,
    /^micromamba create .* --override-channels --channel conda-forge nodejs==99.1.0\nnpm ci .*\n$/,
  );
  rmSync(project.path("bin/micromamba"));
  assert.deepEqual(project.install(), { status: 0, output: "", calls: "" });
  assert.equal(project.linkedNode, project.path(CONDA_NODE));
});

test("without micromamba, Node comes from npm until micromamba is available", () => {
  const project = new Project("old");
  assert.match(project.install().output, /^Installing a third party's build of Node from npm/);
  assert.equal(project.linkedNode, project.path(NPM_NODE));
  assert.deepEqual(project.install(), { status: 0, output: "", calls: "" });
  project.fake("micromamba", MICROMAMBA);
  project.install();
  assert.equal(project.linkedNode, project.path(CONDA_NODE));
});

test("a Node package with the wrong digest is rejected and leaves no files behind", () => {
  const project = new Project("old");
  project.write("node.tgz", "other content");
  const { status, output } = project.install();
  assert.equal(status, 1);
  assert.match(output, /fake-node@99.1.0 has the digest sha512-\S+, expected sha512-/);
  assert.deepEqual(readdirSync(project.path(".node")), []);
});

test("if micromamba fails, the installer doesn't fall back to Node.js from npm unless NODE_FROM=npm is set", () => {
  const project = new Project("old");
  project.fake("micromamba", "exit 3");
  const { status, output, calls } = project.install();
  assert.equal(status, 1);
  assert.match(output, /micromamba create failed with exit code 3.*NODE_FROM=npm/);
  assert.doesNotMatch(calls, /^npm/m);
  project.install("all", { NODE_FROM: "npm" });
  assert.equal(project.linkedNode, project.path(NPM_NODE));
});

test("the project's symlink to Node is updated when the installed Node changes, without reinstalling the packages", () => {
  const project = new Project("new");
  project.install();
  project.setMachineNode("old");
  assert.match(project.install().calls, /^npm pack .*\n$/);
  assert.equal(project.linkedNode, project.path(NPM_NODE));
  project.setMachineNode("new");
  // The link to Node now dangles, as it does after that Node is uninstalled.
  rmSync(project.path(".node"), { recursive: true });
  assert.equal(project.install().calls, "");
  assert.equal(project.linkedNode, process.execPath);
});

test("a project that was moved gets a new conda environment", () => {
  const project = new Project("old");
  project.fake("micromamba", MICROMAMBA);
  project.install();
  renameSync(project.root, `${project.root} moved`);
  project.root += " moved";
  assert.match(project.install().calls, /^micromamba create .*\n$/);
  assert.equal(project.linkedNode, project.path(CONDA_NODE));
});

test("an interrupted installation waits for npm, and the next one starts over", async () => {
  const project = new Project("new");
  project.install("run");
  project.fake("npm", UNTIL_INTERRUPTED);
  await project.interruptInstall();
  project.fake("npm", NPM);
  assert.match(project.install("run").calls, /^npm ci /);
});

test("an interrupted installation waits for micromamba, and the next one starts over", async () => {
  const project = new Project("old");
  project.fake("micromamba", `${MICROMAMBA}\n${UNTIL_INTERRUPTED}`);
  await project.interruptInstall();
  project.fake("micromamba", MICROMAMBA);
  assert.match(project.install().calls, /^micromamba create /);
});
