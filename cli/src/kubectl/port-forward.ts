/**
 * Connections to pods through the API server: one `kubectl port-forward` for each pod and port that
 * is used. It starts on demand, and again after the pod was unreachable.
 */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type Kubectl, toError } from "./kubectl.ts";

/** Time limit for starting a port forward. The API server may be distant, and the pod slow. */
const OPEN_MS_MAX = 20_000;
/** Delay before an unreachable pod is retried, because each attempt starts a process. */
const RETRY_MS = 1_000;
/** How often the kill signal is repeated, in case kubectl has just started a child process. */
const KILL_INTERVAL_MS = 100;
/** Maximum length of kubectl's error output that is kept. It's usually a line or two. */
const ERROR_CHARS_MAX = 10_000;

interface Forward {
  readonly child: ChildProcess;
  /** The local port that is forwarded to the pod. */
  readonly port: Promise<number>;
}

/** Reports whether a child process has exited or never started. */
function isOver({ pid, exitCode, signalCode }: ChildProcess): boolean {
  return pid === undefined || exitCode !== null || signalCode !== null;
}

/** Kills a child and its process group, because `kubectl` may be a wrapper script. */
function end(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, "SIGTERM");
  } catch {
    child.kill();
    // Close kubectl's pipes, because a process that it started may still hold them open.
    child.stdout?.destroy();
    child.stderr?.destroy();
  }
}

async function hasEnded(child: ChildProcess): Promise<void> {
  const closed = once(child, "close");
  const again = setInterval(() => end(child), KILL_INTERVAL_MS);
  try {
    await closed;
  } finally {
    clearInterval(again);
  }
}

export class PodForwards implements AsyncDisposable {
  readonly #forwards = new Map<string, Forward>();
  #isClosed = false;

  /**
   * Connects to a pod's port.
   * @param pod a pod name in the namespace of `kubectl`
   */
  async connect(kubectl: Kubectl, pod: string, port: number): Promise<Socket> {
    const socket = connect(await this.#open(kubectl, pod, port), "127.0.0.1");
    socket.setNoDelay(true);
    await once(socket, "connect");
    return socket;
  }

  /**
   * Starts a port forward, to check that the pod is reachable.
   * @throws with kubectl's reason
   */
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

  /** Kills all port forwards synchronously, for use when this process is exiting. */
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

/** Reads the local port from kubectl's output, or throws the error that it prints. */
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
    // Waits for "close" instead of "exit", because kubectl's error may still be in the pipe.
    child.once("close", (code) => {
      clearTimeout(timer);
      reject(toError(failed.trim() || `kubectl port-forward exited with ${code}`));
    });
  });
}
