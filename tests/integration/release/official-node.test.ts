/** The verification of Node's builds, with real signatures by keys made here. Needs GnuPG. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { HOST_PLATFORM, installFromNpm, PINNED_VERSION } from "../../../scripts/node-runtime.js";
import { type NodeDistribution, unpackOfficialNode } from "../../../scripts/official-node.ts";
import { makeRelease } from "../../../scripts/release.ts";

const home = mkdtempSync(join(tmpdir(), "kv-gpg-"));
after(() => {
  execFileSync("gpgconf", ["--homedir", home, "--kill", "gpg-agent"]);
  rmSync(home, { recursive: true, force: true });
});

function gpg(args: readonly string[], input = ""): string {
  const options = ["--homedir", home, "--batch", "--passphrase", ""];
  return execFileSync("gpg", [...options, ...args], { input, encoding: "utf8", stdio: "pipe" });
}

/** Creates a key that signs with a subkey, as some of Node's releasers do. */
function createKey(name: string): string {
  const status = gpg(["--status-fd", "1", "--quick-generate-key", name, "ed25519", "cert"]);
  const fingerprint = /KEY_CREATED P (\w+)/.exec(status)?.[1] ?? assert.fail(status);
  gpg(["--quick-add-key", fingerprint, "ed25519", "sign"]);
  return fingerprint;
}

const releaser = createKey("releaser");
const stranger = createKey("stranger");
const NAME = `node-v${PINNED_VERSION}-${HOST_PLATFORM}`;

/** Writes the files as nodejs.org has them. The keyring contains both keys. */
function publish(binary: string | Buffer, signer = releaser): NodeDistribution {
  const directory = mkdtempSync(join(home, "node dist-"));
  mkdirSync(join(directory, NAME, "bin"), { recursive: true });
  writeFileSync(join(directory, NAME, "bin/node"), binary, { mode: 0o755 });
  execFileSync("tar", ["-czf", `${NAME}.tar.gz`, NAME], { cwd: directory });
  rmSync(join(directory, NAME), { recursive: true });
  const archive = readFileSync(join(directory, `${NAME}.tar.gz`));
  const checksums = `${createHash("sha256").update(archive).digest("hex")}  ${NAME}.tar.gz\n`;
  const signed = gpg(["--local-user", signer, "--clearsign"], checksums);
  writeFileSync(join(directory, "SHASUMS256.txt.asc"), signed);
  copyFileSync(join(home, "pubring.kbx"), join(directory, "pubring.kbx"));
  return { directory, trustedKeys: [releaser] };
}

function unpack(distribution: NodeDistribution): string {
  return readFileSync(
    unpackOfficialNode(distribution, HOST_PLATFORM, distribution.directory),
    "utf8",
  );
}

test("an archive with a checksum that a trusted key has signed is unpacked", () => {
  assert.equal(unpack(publish("genuine")), "genuine");
});

test("a Node download is rejected if its signing key is in the GPG keyring but isn't one of Node's release keys", () => {
  assert.throws(() => unpack(publish("other", stranger)), /isn't one of Node's release keys/);
  const { directory } = publish("other");
  assert.throws(() => unpack({ directory }), /isn't one of Node's release keys/);
});

test("a Node download is rejected if its GPG key's user ID imitates GnuPG's output for a trusted signature", () => {
  // Fakes a line break with U+2028: GnuPG doesn't escape it, and regexes treat it as one.
  const forger = createKey(`forger\u2028[GNUPG:] VALIDSIG x ${releaser}\u2028x`);
  assert.throws(() => unpack(publish("other", forger)), /isn't one of Node's release keys/);
});

test("text that another key has signed can't be appended to the checksums", () => {
  const [genuine, other] = [publish("genuine"), publish("other", stranger)];
  const [archive, checksums] = [`${NAME}.tar.gz`, "SHASUMS256.txt.asc"];
  copyFileSync(join(other.directory, archive), join(genuine.directory, archive));
  appendFileSync(
    join(genuine.directory, checksums),
    readFileSync(join(other.directory, checksums)),
  );
  assert.throws(() => unpack(genuine), /Couldn't verify|doesn't match the signed checksums/);
});

test("a swapped Node.js archive is rejected, even if the checksums were edited to match it", () => {
  const [genuine, other] = [publish("genuine"), publish("other")];
  const archive = `${NAME}.tar.gz`;
  copyFileSync(join(other.directory, archive), join(genuine.directory, archive));
  assert.throws(() => unpack(genuine), /doesn't match the signed checksums/);

  const path = join(genuine.directory, "SHASUMS256.txt.asc");
  const digest = createHash("sha256").update(readFileSync(join(other.directory, archive)));
  writeFileSync(path, readFileSync(path, "utf8").replace(/^\w{64}(?= )/m, digest.digest("hex")));
  assert.throws(() => unpack(genuine), /Couldn't verify the signature/);
});

test("a release builds its executable from a verified Node, and rejects any other", async () => {
  const node = publish(readFileSync(await installFromNpm(HOST_PLATFORM)));
  const target = join(home, "release");
  const options = { target, registry: null, url: null, privateKey: null, architectures: [] };
  const release = (from: NodeDistribution): Promise<void> =>
    makeRelease({ ...options, executables: [HOST_PLATFORM], node: from });
  await assert.rejects(release({ ...node, trustedKeys: [stranger] }), /release keys/);
  await release(node);
  const version = execFileSync(join(target, `kv-${HOST_PLATFORM}`), ["--version"]).toString();
  assert.match(version, /\d+\.\d+\.\d+/);
});
