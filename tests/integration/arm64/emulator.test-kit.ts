/**
 * Runs linux-arm64 programs under QEMU. There may be no registry, so this builds the
 * Containerfile's base image itself, from the pinned Node and the C library of Debian's cross
 * compiler.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { installFromNpm } from "../../../scripts/node-runtime.js";

const root: string = join(import.meta.dirname, "../../..");
const EMULATOR = "qemu-aarch64-static";
const LIBRARIES = "/usr/aarch64-linux-gnu/lib";
const PACKAGES = "buildah qemu-user-static g++-aarch64-linux-gnu";

export class ArmMachine {
  readonly #directory: string;
  readonly #environment: NodeJS.ProcessEnv;

  private constructor(directory: string) {
    this.#directory = directory;
    this.#environment = {
      ...process.env,
      CONTAINERS_STORAGE_CONF: join(directory, "storage.conf"),
    };
  }

  static make(): ArmMachine {
    if (!existsSync(LIBRARIES)) throw new Error(`${LIBRARIES} is missing: install ${PACKAGES}`);
    const directory = mkdtempSync(join(tmpdir(), "kvcluster-arm64-"));
    const [graph, state] = [join(directory, "images"), join(directory, "state")];
    const storage = `[storage]\ndriver = "overlay"\ngraphroot = "${graph}"\nrunroot = "${state}"\n`;
    writeFileSync(join(directory, "storage.conf"), storage);
    return new ArmMachine(directory);
  }

  /** Deletes the images that were built for the emulator. */
  destroy(): void {
    this.#run("buildah", ["rm", "--all"]);
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /**
   * Runs `make images` for arm64.
   * @returns the directory with the image's files
   */
  async buildNodeImage(): Promise<string> {
    await this.#makeBaseImage();
    const environment = { ARCH: "arm64", IMAGES: "node", TOOL: "buildah", TAG: "emulated" };
    this.#run(process.execPath, [join(root, "scripts/images.ts")], environment);
    const container = this.#run("buildah", ["from", "--pull-never", IMAGE]);
    return this.#run("buildah", ["mount", container]);
  }

  async #makeBaseImage(): Promise<void> {
    const node = await installFromNpm("linux-arm64");
    const container = this.#run("buildah", ["from", "scratch"]);
    this.#run("buildah", ["copy", "--quiet", container, node, "/usr/local/bin/node"]);
    this.#run("buildah", ["copy", "--quiet", container, LIBRARIES, "/lib"]);
    this.#run("buildah", ["config", "--os", "linux", "--arch", "arm64", container]);
    this.#run("buildah", ["commit", "--quiet", "--rm", container, baseImageName()]);
  }

  /**
   * Runs a program.
   * @returns the last line of its output
   */
  #run(program: string, given: readonly string[], environment: NodeJS.ProcessEnv = {}): string {
    const { status, stdout, stderr, error } = spawnSync(program, given, {
      cwd: root,
      encoding: "utf8",
      env: { ...this.#environment, ...environment },
    });
    if (status === 0) return stdout.trim().split("\n").at(-1) ?? "";
    const why = error?.message ?? `${stdout}${stderr}`;
    throw new Error(`${program} ${given.join(" ")} failed (needs ${PACKAGES}): ${why}`);
  }
}

const IMAGE = "localhost/kvcluster/node:emulated";

function baseImageName(): string {
  const name = /^FROM (\S+)$/m.exec(readFileSync(join(root, "node/Containerfile"), "utf8"))?.[1];
  if (name === undefined) throw new Error("node/Containerfile has no FROM");
  return name;
}

/** Returns the command that runs an unpacked image's Node under the emulator. */
export function emulatedNode(image: string): readonly string[] {
  return [EMULATOR, "-L", image, join(image, "usr/local/bin/node")];
}
