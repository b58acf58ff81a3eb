/** Gives a test the files of `make release` as a user has them: in a directory outside the clone. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { runCommand } from "../../program.test-kit.ts";

const root = join(import.meta.dirname, "../../..");

export class DownloadedRelease {
  readonly directory: string;
  /** The environment of commands. Apart from Node itself, nothing in it leads to the clone. */
  readonly env: NodeJS.ProcessEnv;

  private constructor(directory: string) {
    this.directory = directory;
    const paths = (process.env["PATH"] ?? "").split(delimiter);
    const outside = paths.filter((path) => !path.startsWith(root));
    this.env = { HOME: directory, PATH: [dirname(process.execPath), ...outside].join(delimiter) };
  }

  /** Runs a dry run of `make release` with `variables`, and verifies a copy of its files. */
  static async make(directory: string, ...variables: string[]): Promise<DownloadedRelease> {
    await runCommand("make", ["release", "DRY_RUN=1", ...variables]);
    cpSync(join(root, "dist/release"), directory, { recursive: true });
    const release = new DownloadedRelease(directory);
    await release.follow("Check the files");
    return release;
  }

  /** Returns the first shell block of a section of the release's own notes. */
  commandsOf(title: string): string {
    const notes = readFileSync(join(this.directory, "NOTES.md"), "utf8");
    const section = notes.split(`\n## ${title}\n`)[1] ?? assert.fail(`no section ${title}`);
    return /```sh\n(.*?)```/s.exec(section)?.[1] ?? assert.fail("no commands");
  }

  follow(title: string): Promise<string> {
    return this.run(this.commandsOf(title));
  }

  /**
   * Runs shell commands in the directory.
   * @returns their standard output
   */
  async run(script: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
    const options = { cwd: this.directory, env: { ...this.env, ...env } };
    return (await promisify(execFile)("bash", ["-euc", script], options)).stdout;
  }
}
