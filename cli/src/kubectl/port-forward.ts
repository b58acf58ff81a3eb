/**
 * Connections to pods through the API server: one `kubectl port-forward` for each pod and port that
 * is used. It starts on demand, and again after the pod was unreachable.
 */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type Kubectl, toError } from "./kubectl.ts";

/** The API server may be on another continent, and the pod's machine slow. */
const OPEN_MS_MAX = 20_000;
/** Until then, a pod that can't be reached isn't tried again: each try is a process. */
const RETRY_MS = 1_000;
/** The signal is repeated after this time, because the process may have started a child. */
const AGAIN_MS = 100;
/** kubectl's error messages are a line or two. */
const ERROR_CHARS_MAX = 10_000;

interface Forward {
  readonly child: ChildProcess;
  /** The port on this machine. */
  readonly port: Promise<number>;
}

/** Or it never began. */
function isOver({ pid, exitCode, signalCode }: ChildProcess): boolean {
  return pid === undefined || exitCode !== null || signalCode !== null;
}

/** With what it has started: `kubectl` may be a script that runs another one. */
function end(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, "SIGTERM");
  } catch {
    child.kill();
    // A process that still holds the pipes isn't part of the group.
    child.stdout?.destroy();
    child.stderr?.destroy();
  }
}

async function hasEnded(child: ChildProcess): Promise<void> {
  const closed = once(child, "close");
  const again = setInterval(() => end(child), AGAIN_MS);
  try {
    await closed;
  } finally {
    clearInterval(again);
  }
}

export class PodForwards implements AsyncDisposable {
  readonly #forwards = new Map<string, Forward>();
  #isClosed = false;

  /** @param pod a name in the namespace of `kubectl` */
  async connect(kubectl: Kubectl, pod: string, port: number): Promise<Socket> {
    const socket = connect(await this.#open(kubectl, pod, port), "127.0.0.1");
    socket.setNoDelay(true);
    await once(socket, "connect");
    return socket;
  }

  /** Starts to forward, to find out whether that's possible. @throws with kubectl's reason */
  async open(kubectl: Kubectl, pod: string, port: number): Promise<void> {
    await this.#open(kubectl, pod, port);
  }

  #open(kubectl: Kubectl, pod: string, port: number): Promise<number> {
    if (this.#isClosed) return Promise.reject(new Error("the connections to pods are closed"));
    const name = `${pod}:${port}`;
    const known = this.#forwards.get(name);
    if (known !== undefined) return known.port;
    const args = ["port-forward", `pod/${pod}`, `:${port}`, "--address=127.0.0.1"];
    const child = kubectl.start(...args);
    const forward = { child, port: readPort(child) };
    this.#forwards.set(name, forward);
    const forget = (): void => {
      if (this.#forwards.get(name) === forward) this.#forwards.delete(name);
    };
    forward.port.then(
      () => (isOver(child) ? forget() : child.once("exit", forget)),
      () => {
        end(child);
        setTimeout(forget, RETRY_MS).unref();
      },
    );
    return forward.port;
  }

  /** Ends what was started, at once: for a process that ends. */
  kill(): void {
    this.#isClosed = true;
    for (const { child } of this.#forwards.values()) if (!isOver(child)) end(child);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const children = [...this.#forwards.values()].map(({ child }) => child);
    const ended = children.map((child) => (isOver(child) ? null : hasEnded(child)));
    this.kill();
    await Promise.all(ended);
  }
}

/** kubectl prints the port that it listens on, or an error. */
async function readPort(child: ChildProcess): Promise<number> {
  const { stdout, stderr } = child;
  if (stdout === null || stderr === null) throw new Error("kubectl was started without pipes");
  let said = "";
  let failed = "";
  stderr.setEncoding("utf8").on("data", (text: string) => {
    failed = (failed + text).slice(-ERROR_CHARS_MAX);
  });
  return await new Promise<number>((resolve, reject) => {
    const timer = setTimeout(() => {
      reject(new Error(`kubectl port-forward: no response within ${OPEN_MS_MAX} ms. ${failed}`));
    }, OPEN_MS_MAX);
    stdout.setEncoding("utf8").on("data", (text: string) => {
      said = (said + text).slice(-ERROR_CHARS_MAX);
      const port = /^Forwarding from 127\.0\.0\.1:(\d+) /m.exec(said)?.[1];
      if (port === undefined) return;
      clearTimeout(timer);
      resolve(Number(port));
    });
    child.once("error", (error) => {
      clearTimeout(timer);
      reject(toError(error.message, error));
    });
    // Not "exit": what it said may still be in the pipe.
    child.once("close", (code) => {
      clearTimeout(timer);
      reject(toError(failed.trim() || `kubectl port-forward exited with ${code}`));
    });
  });
}
