/** `kv encryption`: the keys that encrypt stored values, and their rotation. */
import { KVClientError } from "@kvcluster/client/internal";
import type { Command } from "commander";
import { escapeControls } from "../output/yaml.ts";
import { actionOf, type Session } from "../session.ts";
import { assertNamed } from "../settings.ts";
import type { CliStreams } from "../streams.ts";

async function showStatus(session: Session): Promise<void> {
  const { describeRotation, describeUse, keyUses } = await import("@kvcluster/client/health");
  const { leaderResponse, queryAll } = await import("./check.ts");
  const leader = leaderResponse(await queryAll(session));
  if (leader === null) {
    throw new KVClientError("NO_LEADER", {
      message: "the leader doesn't respond, and only it knows which keys are still needed",
      retryable: true,
    });
  }
  const { node } = leader;
  if (session.wantsDocuments) return await session.printDocument(node.encryption ?? null);
  const rows = keyUses(node).map((key) => [key.id, describeUse(key)]);
  await session.printTable([["KEY", "USE"], ...rows]);
  const rotation = describeRotation(node);
  if (rotation !== null) await session.printLine(escapeControls(rotation));
}

/** Wraps a key ring. Always prints JSON, because the output is meant for a file. */
async function wrapKeys(
  session: Session,
  [ring = ""]: readonly string[],
  flags: { readonly keyService: string },
): Promise<void> {
  assertNamed("--key-service", flags.keyService);
  assertNamed("the file", ring);
  const { runTool } = await import("../backup/tool.ts");
  const words = ["wrap", ring, "--key-service", flags.keyService];
  await session.printDocument(await runTool(session, words));
}

export function addEncryptionCommands(program: Command, streams: CliStreams): void {
  program
    .command("encryption")
    .description("manage the keys that encrypt stored values")
    .command("status")
    .description("show the encryption keys, the progress of a rotation, and which can be deleted")
    .addHelpText(
      "after",
      "\nA backup needs the keys that were in use when it was saved. Keep them.",
    )
    .action(actionOf(streams, showStatus));
}

/** Declares `kv encryption wrap-keys`, which encrypts a file of keys with a key service. */
export function addWrapKeysCommand(program: Command, streams: CliStreams): void {
  program.commands
    .find((command) => command.name() === "encryption")
    ?.command("wrap-keys <ring>")
    .description("encrypt the keys of a key ring with a key service, and print the new key ring")
    .requiredOption("--key-service <socket>", "Unix socket of a Kubernetes KMS v2 plugin")
    .action(actionOf(streams, wrapKeys));
}
