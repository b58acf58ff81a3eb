/**
 * Cuts the power many times while a process writes to the state alone, without Raft, at full speed.
 * Set POWER_CUTS=100 for more cuts.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { isLong, seed } from "../../budget.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { PowerLossDisk } from "../linearizability/power-loss-disk.test-kit.ts";

const WRITER = join(import.meta.dirname, "state-writer.test-kit.ts");
const CUTS = Number(process.env["POWER_CUTS"] ?? (isLong ? 6 : 2));
/** The minimum entries before a power cut, enough to fill several RocksDB WAL files. */
const ENTRIES_MIN = 2_000;
const ENTRIES_MAX = 12_000;

/** A child process that applies entries to RocksDB, and the progress that it has reported. */
class Writer {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  /** The index that the writer last reported as synced. */
  synced = 0;

  constructor(directory: string) {
    this.#child = spawn(process.execPath, [WRITER, directory], { stdio: ["ignore", "pipe", 2] });
    const { stdout } = this.#child;
    assert.ok(stdout !== null);
    this.#lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  }

  /**
   * Waits until the writer has applied this many entries.
   * @returns the actual number
   */
  async reaches(entries: number): Promise<number> {
    for (;;) {
      const { value: line, done } = await this.#lines.next();
      const [what, index] = `${line}`.split(" ");
      if (done === true || what === "failed") throw new Error(`the writer ended: ${line}`);
      if (what !== "written") this.synced = Number(index);
      if (Number(index) >= entries) return Number(index);
    }
  }

  async kill(): Promise<void> {
    const isOver = this.#child.exitCode !== null || this.#child.signalCode !== null;
    const ended = isOver ? null : once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    await ended;
  }
}

test("the state machine keeps all synced entries through repeated power cuts under write load", async (t) => {
  const directory = makeDirectory();
  const disk = new PowerLossDisk(directory);
  const random = new Random(seed);
  let writer: Writer | null = null;
  try {
    let synced = 0;
    for (let cut = 0; cut <= CUTS; cut += 1) {
      mkdirSync(disk.data, { recursive: true });
      writer = new Writer(disk.data);
      const recovered = await writer.reaches(0);
      t.diagnostic(`cut ${cut}: ${recovered} entries, ${synced} synced`);
      assert.ok(recovered >= synced, `${recovered} entries are left of ${synced} synced ones`);
      await writer.reaches(recovered + random.integer(ENTRIES_MIN, ENTRIES_MAX));
      await disk.cutPower();
      await writer.kill();
      synced = writer.synced;
      await disk.comeBack();
    }
  } finally {
    await writer?.kill();
    disk.remove();
  }
});
