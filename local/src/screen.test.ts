import assert from "node:assert/strict";
import { test } from "node:test";
import { stripVTControlCharacters } from "node:util";
import { LiveScreen, renderLiveStatus } from "./screen.ts";

/** A fake terminal with what LiveScreen needs: printing lines, and moving up to clear them. */
class Terminal {
  readonly columns: number;
  #rows: string[] = [""];

  constructor(columns: number) {
    this.columns = columns;
  }

  get rows(): readonly string[] {
    return this.#rows.slice(0, -1);
  }

  write(text: string): boolean {
    const clearing = "A\r\x1b[J";
    const at = text.indexOf(clearing);
    const up = at === -1 ? "0" : text.slice("\x1b[".length, at);
    const rest = at === -1 ? text : text.slice(at + clearing.length);
    this.#rows.splice(this.#rows.length - 1 - Number(up), Number(up));
    for (const line of rest.split("\n").slice(0, -1)) {
      const pieces = line.match(new RegExp(`.{1,${this.columns}}`, "g")) ?? [""];
      this.#rows.splice(-1, 0, ...pieces);
    }
    return true;
  }
}

test("new output appears above the pinned status lines, even if lines wrap", () => {
  const terminal = new Terminal(10);
  const screen = new LiveScreen(terminal);
  screen.print("starting");
  screen.show(["first", "longer than ten"]);
  screen.print("node-1 is back");
  screen.show(["second"]);
  screen.print("bye");
  assert.deepEqual(terminal.rows, ["starting", "node-1 is ", "back", "bye", "second"]);
  screen.show([]);
  assert.equal(terminal.rows.at(-1), "bye");
});

test("the status of five nodes fits a terminal of 80 × 24", () => {
  const nodes = Array.from({ length: 5 }, (_, at) => ({
    name: `node-${at + 1}`,
    clientAddress: `https://127.0.0.1:500${at + 1}`,
    pid: at === 0 ? null : 4_194_304,
    isReady: at > 1,
    isLeader: at === 2,
  }));
  const lines = renderLiveStatus({
    nodes,
    consoleLink: `https://127.0.0.1:6500/console#code=${"x".repeat(32)}`,
    etcdAddress: "127.0.0.1:2379",
    dataDir: ".data",
    preparation: [],
  }).map((line) => stripVTControlCharacters(line));
  assert.ok(lines.length < 24, `${lines.length} lines`);
  for (const line of lines) assert.ok(line.length <= 80, line);
  assert.match(lines.join("\n"), /etcd's clients connect to 127\.0\.0\.1:2379/);
  const states = lines.flatMap(
    (line) => /● (not ready|ready|down)( +leader)?/.exec(line)?.[0] ?? [],
  );
  assert.deepEqual(states, ["● down", "● not ready", "● ready      leader", "● ready", "● ready"]);
});
