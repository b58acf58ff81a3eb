/** A small JSON server with which a program in a pod responds to the test that started it. */
import { createServer } from "node:http";

const port = Number(process.env["PROGRAM_PORT"] ?? "7000");

/** Serves `respond`'s results as JSON. If it throws, the response has status 500. */
export function serveProgram(respond: (path: string) => Promise<object>): void {
  createServer((request, response) => {
    respond(request.url ?? "").then(
      (body) => response.end(JSON.stringify(body)),
      (error: unknown) => {
        response.statusCode = 500;
        response.end(error instanceof Error ? error.stack : String(error));
      },
    );
  }).listen(port, "0.0.0.0");
}
