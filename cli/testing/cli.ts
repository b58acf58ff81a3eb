/** Runs `kv` in this process, with streams and an environment of its own. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { runCli } from "../src/program.ts";

class Collected extends Writable {
  readonly chunks: Buffer[] = [];
  readonly #onOutput: (text: string) => void;

  constructor(onOutput: (text: string) => void = () => undefined) {
    super();
    this.#onOutput = onOutput;
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.chunks.push(chunk);
    done();
    this.#onOutput(chunk.toString());
  }
}

export interface Ran {
  readonly code: number;
  readonly out: string;
  readonly bytes: Buffer;
  readonly err: string;
}

export interface Given {
  readonly isTerminal?: boolean;
  /** If set, standard output is a terminal of this width. */
  readonly columns?: number;
  readonly env?: NodeJS.ProcessEnv;
  readonly stdin?: string | Buffer;
  /** Called with each piece of output while the command is still running. */
  readonly onOutput?: (text: string) => void;
  /** The program to run. Defaults to `kv`. */
  readonly run?: typeof runCli;
}

/** Runs `kv` once in this process, with its own streams and environment. */
export async function kv(
  args: readonly string[],
  {
    env = {},
    stdin = "",
    isTerminal = false,
    columns,
    onOutput = () => undefined,
    run = runCli,
  }: Given = {},
): Promise<Ran> {
  const [collected, stderr] = [new Collected(onOutput), new Collected()];
  const stdout =
    columns === undefined ? collected : Object.assign(collected, { isTTY: true, columns });
  const noLocalCluster = { KV_DATA: join(tmpdir(), "there-is-no-such-directory") };
  const input = Object.assign(Readable.from([Buffer.from(stdin)]), { isTTY: isTerminal });
  const code = await run(args, {
    stdin: input,
    stdout,
    stderr,
    env: { ...noLocalCluster, ...env },
  });
  const bytes = Buffer.concat(stdout.chunks);
  return { code, bytes, out: bytes.toString(), err: Buffer.concat(stderr.chunks).toString() };
}
