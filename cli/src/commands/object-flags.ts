/** Decides whether a command shows Kubernetes' objects decoded, and loads the decoder if so. */
import type { Entry } from "@kvcluster/client";
import { storedFormatOf } from "@kvcluster/protocol/kubernetes-format";
import type { Command } from "commander";
import type { ObjectPrinter } from "../output/kubernetes-objects.ts";
import type { Session } from "../session.ts";

export interface ObjectFlags {
  readonly raw?: boolean;
  readonly showSecrets?: boolean;
  readonly showManagedFields?: boolean;
}

export function addObjectFlags(command: Command): Command {
  return command
    .option("--raw", "don't decode Kubernetes' objects")
    .option("--show-secrets", "don't mask the values of Kubernetes' Secrets")
    .option("--show-managed-fields", "include the managedFields of Kubernetes' objects");
}

const printers = new WeakMap<Session, ObjectPrinter>();

/** Returns the session's printer, or null if none of the entries is to be decoded. */
export async function objectPrinterFor(
  session: Session,
  entries: readonly (Entry | null)[],
  flags: ObjectFlags,
): Promise<ObjectPrinter | null> {
  if (flags.raw === true) return null;
  if (!entries.some((entry) => entry !== null && storedFormatOf(entry.value) !== null)) return null;
  const { ObjectPrinter } = await import("../output/kubernetes-objects.ts");
  const printer = printers.get(session) ?? new ObjectPrinter(session, flags);
  printers.set(session, printer);
  return printer;
}
