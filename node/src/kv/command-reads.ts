/** What a command looks at before it changes anything, so that it can be read ahead. Pure. */
import { allComparisons, allOperations } from "./transaction.ts";
import type { Command, KeySpan, Transaction } from "./types.ts";

function spansOf(transaction: Transaction): readonly KeySpan[] {
  return [
    ...allComparisons(transaction).map(({ range }) => range),
    ...allOperations(transaction).flatMap((one) => {
      if (one.type === "put") return { start: one.key, end: null };
      return "range" in one ? one.range : [];
    }),
  ];
}

const noKeys: readonly Uint8Array[] = [];

/** Keys whose current records the command looks at, beside those of ranges. */
export function keysRead(command: Command): readonly Uint8Array[] {
  switch (command.type) {
    case "put":
    case "delete":
      return [command.key];
    case "batch":
      return command.operations.map((operation) => operation.key);
    case "transaction":
      return spansOf(command).flatMap(({ start, end }) => (end === null ? [start] : []));
    case "once":
      return keysRead(command.command);
    case "reencrypt":
      return command.values.map(({ key }) => key);
    case "deleteRange":
    case "grantLease":
    case "revokeLease":
    case "expireLease":
    case "compact":
    case "verifyHash":
    case "changeSettings":
    case "beginReencryption":
    case "reject":
    case "readOnlyTransaction":
    case "checkpointLeases":
      return noKeys;
  }
}

/** Whether the command reads rows that aren't read ahead: of ranges, or of large values. */
export function readsRange(command: Command): boolean {
  return (
    (command.type === "once" && readsRange(command.command)) ||
    command.type === "deleteRange" ||
    command.type === "revokeLease" ||
    command.type === "expireLease" ||
    (command.type === "transaction" &&
      (spansOf(command).some(({ end }) => end !== null) ||
        allOperations(command).some((one) => one.type === "put" && one.keepsValue)))
  );
}
