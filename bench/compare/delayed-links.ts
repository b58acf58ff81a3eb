/** TCP proxies that delay both directions, like the links between zones. */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { choosePort } from "../../tests/integration/harness/ports.test-kit.ts";

const host = "127.0.0.1";

export class DelayedLinks implements Disposable {
  /** Only ever raise it, or bytes would overtake each other. */
  roundTripMs = 0;
  readonly #servers: Server[] = [];

  /** Starts a proxy for a local `host:port`, and returns its own address. */
  readonly proxy = async (address: string): Promise<string> => {
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ host, port: Number(address.split(":")[1]), noDelay: true });
      this.#relay(near, far);
      this.#relay(far, near);
    });
    this.#servers.push(server);
    const port = await choosePort();
    await once(server.listen(port, host), "listening");
    return `${host}:${port}`;
  };

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
  }

  #relay(from: Socket, to: Socket): void {
    const delayed = (task: () => unknown) =>
      this.roundTripMs === 0 ? task() : setTimeout(task, this.roundTripMs / 2);
    from.on("data", (bytes) => delayed(() => to.write(bytes)));
    from.on("close", () => delayed(() => to.destroy()));
    from.on("error", () => from.destroy());
  }
}
