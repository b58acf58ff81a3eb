/** Sends the planned writes of a restore through the client. */
import type { KVStoreClient, Transaction } from "@kvcluster/client";
import { type Batch, PrefixWriter, Tally } from "@kvcluster/client/tasks";
import { show } from "../session.ts";

export function writerFor(client: KVStoreClient): PrefixWriter {
  return new PrefixWriter((batch) => client.txn(toTransaction(batch)), new Tally(show));
}

function toTransaction(batch: Batch): Transaction {
  return {
    if: batch.map(({ key, modRevision }) => ({ key, modRevision })),
    do: batch.map(({ key, value }) =>
      value === null ? { type: "delete", key } : { type: "put", key, value },
    ),
  };
}
