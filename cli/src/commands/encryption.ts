/** `kv keys`: the encryption keys, how far a rotation is, and which keys can be deleted. */

import { describeRotation, describeUse, KVClientError, keyUses } from "@kvcluster/client/internal";
import type { Command } from "commander";
import { escapeControls } from "../output/yaml.ts";
import { actionOf, type Session } from "../session.ts";
import type { CliStreams } from "../streams.ts";
import { askAll } from "./check.ts";

async function showKeys(session: Session): Promise<void> {
  const responses = (await askAll(session)).flatMap(({ response }) => response ?? []);
  const leading = responses.find(({ cluster }) => cluster.node.role === "leader");
  if (leading === undefined) {
    throw new KVClientError("NO_LEADER", {
      message: "only the leader knows who needs which key, and it doesn't respond",
      retryable: true,
    });
  }
  const { node } = leading;
  if (session.wantsDocuments) return await session.printDocument(node.encryption ?? null);
  const rows = keyUses(node).map((key) => [key.id, describeUse(key)]);
  await session.printTable([["KEY", "USE"], ...rows]);
  const rotation = describeRotation(node);
  if (rotation !== null) await session.printLine(escapeControls(rotation));
}

export function addEncryptionCommand(program: Command, streams: CliStreams): void {
  program
    .command("keys")
    .description("show the encryption keys, and which ones can be deleted from the key ring")
    .addHelpText("after", "\nBackups need the keys of their time: keep those elsewhere.")
    .action(actionOf(streams, showKeys));
}
