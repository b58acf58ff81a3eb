/** Runs workload operations through the client library, each wrapped in a transaction. */
import type { KVStoreClient, TransactionCondition, TransactionResult } from "@kvcluster/client";
import type { Condition, Request, Response } from "./operation.test-kit.ts";
import { packValue } from "./padded-value.test-kit.ts";
import { type CallOptions, ProductClient, toNamedRecord } from "./product-client.test-kit.ts";

export class TransactionClient extends ProductClient {
  readonly #client: KVStoreClient;

  constructor(client: KVStoreClient) {
    super(client);
    this.#client = client;
  }

  protected override async respond(request: Request, options: CallOptions): Promise<Response> {
    const client = this.#client;
    switch (request.type) {
      case "put":
      case "delete": {
        const { key, condition } = request;
        const change =
          request.type === "put"
            ? ({ type: "put", key, value: packValue(request.value) } as const)
            : ({ type: "delete", key } as const);
        const transaction = {
          if: conditionsOf(key, condition),
          do: [change],
          else: [{ type: "get", key, keysOnly: true } as const],
        };
        const result = await client.txn(transaction, options);
        if (result.succeeded) return writtenResponse(result);
        return { type: "conditionFailed", modRevision: entriesOf(result)[0]?.modRevision ?? 0 };
      }
      case "deletePrefix": {
        const { prefix } = request;
        return writtenResponse(await client.txn({ do: [{ type: "delete", prefix }] }, options));
      }
      case "batch": {
        const steps = request.items.map(({ key, value }) =>
          value === null
            ? ({ type: "delete", key } as const)
            : ({ type: "put", key, value: packValue(value) } as const),
        );
        return writtenResponse(await client.txn({ do: steps }, options));
      }
      case "get": {
        const { key, at } = request;
        if (at !== null) return await super.respond(request, options);
        const result = await client.txn({ do: [{ type: "get", key }] }, options);
        const [entry] = entriesOf(result);
        const record = entry === undefined ? null : toNamedRecord(entry);
        return { type: "record", revision: result.revision, record };
      }
      case "list": {
        const { prefix, at } = request;
        if (at !== null) return await super.respond(request, options);
        const result = await client.txn({ do: [{ type: "get", prefix }] }, options);
        const records = entriesOf(result).map(toNamedRecord);
        return { type: "page", revision: result.revision, records };
      }
    }
  }
}

function conditionsOf(key: string, condition: Condition): readonly TransactionCondition[] {
  switch (condition.type) {
    case "none":
      return [];
    case "absent":
      return [{ key, exists: false }];
    case "exists":
      return [{ key, exists: true }];
    case "modRevision":
      return [{ key, modRevision: condition.revision }];
  }
}

function entriesOf({ results }: TransactionResult) {
  return results.flatMap((result) => (result.type === "get" ? result.entries : []));
}

function writtenResponse({ revision, results }: TransactionResult): Response {
  const puts = results.filter(({ type }) => type === "put").length;
  const deletes = results.reduce(
    (sum, result) => sum + (result.type === "delete" ? result.deleted : 0),
    0,
  );
  return puts + deletes === 0 ? { type: "nothing", revision } : { type: "written", revision };
}
