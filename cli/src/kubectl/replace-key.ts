/** `kubectl kv replace-recovery-key`: `kv backup replace-key` for the key ring in a Secret. */
import type { Command } from "commander";
import { actionOf, Session } from "../session.ts";
import { connectToPods, entryPods, findCluster, type PluginParts } from "./connect.ts";

const RESOURCE = "kvclusters.kvcluster.io";
const KEY_RING = "key-ring.json";

async function replaceKey(
  parts: PluginParts,
  session: Session,
  given: { readonly name: string; readonly key: string; readonly leaked?: string | undefined },
): Promise<void> {
  const keys = await import("../backup/replace-key.ts");
  const found = await findCluster(given.name, session.flags, session.streams);
  const { kubectl } = found;
  const { store } = found.cluster;
  const { spec } = Object(await kubectl.get(RESOURCE, store));
  const configured: readonly string[] = spec?.backup?.recoveryKeys ?? [];
  const name = spec?.encryption?.secretName ?? `${store}-keyring`;
  const secret = Object(await kubectl.get("secret", name));
  const before = keys.readRing(Buffer.from(secret.data?.[KEY_RING] ?? "", "base64").toString());
  const change = { ...(await keys.readKeys(session, given.key, given.leaked)), configured };
  const ring = keys.replaceInRing(before, change);
  if (ring !== before) {
    const owners: readonly { kind: string }[] = secret.metadata?.ownerReferences ?? [];
    // Don't edit a Secret that the operator doesn't own: its owner could overwrite the edit.
    if (name !== `${store}-keyring` || owners.some(({ kind }) => kind !== "KVCluster")) {
      throw new Error(
        `the Secret ${name} isn't the operator's, so nothing was changed. Edit the key ring at ` +
          "its source, as docs/operations/archive.md describes, and then repeat this command",
      );
    }
    const encoded = Buffer.from(`${JSON.stringify(ring, null, 2)}\n`).toString("base64");
    await kubectl.replace({ ...secret, data: { ...secret.data, [KEY_RING]: encoded } });
    await session.note(`Changed the Secret ${name}. Pods get it within about two minutes.`);
  }
  const reached = await connectToPods(found, entryPods(found), parts);
  const connected = new Session(session.streams, { ...session.flags, reached });
  const { document, text } = await keys.finishReplacement(connected, ring);
  // Leave the spec to its owner, as a sync would revert an edit. The key ring overrides it.
  const recoveryKeys = keys.keysInEffect(ring, configured);
  await session.print(
    { ...document, recipient: change.recipient, recoveryKeys },
    `${text}\nNow set spec.backup.recoveryKeys to [${recoveryKeys.join(", ")}] in your ` +
      "manifest, or a store that is restored from that manifest uses the leaked key again.",
  );
}

export function addReplaceKeyCommand(program: Command, parts: PluginParts): void {
  const action = (session: Session, words: readonly string[], flags: { leaked?: string }) => {
    const [name = "", key = ""] = words;
    return replaceKey(parts, session, { name, key, leaked: flags.leaked });
  };
  program
    .command("replace-recovery-key <key>")
    .description(
      "replace a leaked recovery key and the encryption key; <key> is the new public key, or " +
        "the file of its private key, which is created if it's missing",
    )
    .summary("replace a leaked recovery key")
    .option("--leaked <key>", "the public key or the file to replace, if there are several")
    .action(actionOf(parts.streams, action));
}
