/**
 * Prints the objects that Kubernetes stores, for `kv get`, `list`, `history` and `diff`. It brings
 * Kubernetes' schemas with it, so load it only through `objectPrinterFor`.
 */
import type { Entry } from "@kvcluster/client";
import {
  changeOf,
  decodeStoredObject,
  describeObjectChange,
  isSecret,
  type KubernetesObject,
  kubectlLayout,
  type ObjectChange,
  type StoredObject,
  type ViewOptions,
  viewOf,
} from "@kvcluster/protocol/kubernetes";
import { jsonBytes, type Session } from "../session.ts";
import { printDiff } from "./print-diff.ts";
import { escapeControls, toYaml } from "./yaml.ts";

const UNKNOWN_CHANGE: ObjectChange = { time: null, timeSource: null, managers: [] };

export class ObjectPrinter {
  readonly #session: Session;
  readonly #options: ViewOptions;
  readonly #noted = new Set<string>();

  constructor(session: Session, options: ViewOptions) {
    this.#session = session;
    this.#options = options;
  }

  /** Decodes a value, and prints each note about it once. */
  async #decode(entry: Entry | null): Promise<StoredObject | null> {
    const stored = entry === null ? null : decodeStoredObject(entry.value);
    if (stored === null) return null;
    const notes = [...stored.notes];
    if (notes.length > 0) notes.push("kv get KEY --raw prints the stored bytes.");
    if (stored.object !== null && isSecret(stored.object) && !this.#options.showSecrets) {
      notes.push("The Secret's values are masked. --show-secrets shows them.");
    }
    for (const note of notes) {
      if (!this.#noted.has(note)) await this.#session.note(note);
      this.#noted.add(note);
    }
    return stored;
  }

  async #toYaml(object: KubernetesObject, previous: KubernetesObject | null): Promise<string> {
    return await toYaml(viewOf(object, { ...this.#options, previous }), kubectlLayout);
  }

  /** Describes a value in a few words, for a table. Returns null if it isn't an object. */
  summarize({ value }: Entry): string | null {
    const stored = decodeStoredObject(value);
    if (stored === null) return null;
    const { object, notes } = stored;
    return escapeControls(
      object === null ? notes.join(" ") : `${object.apiVersion} ${object.kind}`,
    );
  }

  /** Prints an object as kubectl does. Returns false if the value isn't an object. */
  async print(entry: Entry): Promise<boolean> {
    const stored = await this.#decode(entry);
    if (stored === null) return false;
    const { object, notes } = stored;
    const start = this.#session.format === "yaml" ? "---\n" : "";
    if (object === null) {
      if (start !== "")
        await this.#session.printDocument({ ...jsonBytes("key", entry.key), notes });
      return true;
    }
    // The API server also takes the resource version from the key's revision.
    const metadata = { ...object.metadata, resourceVersion: String(entry.modRevision) };
    await this.#session.printText(`${start}${await this.#toYaml({ ...object, metadata }, null)}`);
    return true;
  }

  /** Returns two versions as YAML, or null if neither is an object. An absent one is empty. */
  async textsOf(before: Entry | null, after: Entry | null): Promise<[string, string] | null> {
    const [old, now] = [await this.#decode(before), await this.#decode(after)];
    if (old === null && now === null) return null;
    const textOf = async (entry: Entry | null, stored: StoredObject | null): Promise<string> => {
      if (entry === null) return "";
      if (stored?.object == null) return `(revision ${entry.modRevision} can't be decoded)`;
      const previous = stored === now ? (old?.object ?? null) : null;
      return (await this.#toYaml(stored.object, previous)).slice(0, -1);
    };
    return [await textOf(before, old), await textOf(after, now)];
  }

  /**
   * Prints when and how a version changed an object. Returns false if the value isn't an object.
   * @param before the previous version, or null if there is none or it was compacted
   */
  async printVersion(entry: Entry, before: Entry | null): Promise<boolean> {
    const session = this.#session;
    const stored = await this.#decode(entry);
    if (stored === null) return false;
    const { object, notes } = stored;
    const previous = (await this.#decode(before))?.object ?? null;
    const { key, modRevision, createRevision } = entry;
    const isCreated = modRevision === createRevision;
    const isKnown = object !== null && (isCreated || previous !== null);
    const change = isKnown ? changeOf(object, previous) : UNKNOWN_CHANGE;
    if (session.wantsDocuments) {
      const shown = object && viewOf(object, { ...this.#options, previous });
      const version = { ...jsonBytes("key", key), modRevision, ...change, notes };
      await session.printDocument({ ...version, object: shown });
      return true;
    }
    const title = `revision ${modRevision}${isCreated ? ", created" : ""}`;
    const when = isKnown ? `: ${escapeControls(describeObjectChange(change))}` : "";
    await session.printLine(session.paint("bold", `${title}${when}`));
    const [old, now] = (await this.textsOf(before, entry)) ?? ["", ""];
    if (before === null) await session.printLine(now.replaceAll(/^/gm, "  "));
    else await this.printChanges(old, now);
    return true;
  }

  async printChanges(before: string, after: string): Promise<void> {
    if (before !== after) return await printDiff(this.#session, before, after);
    const hint = this.#options.showManagedFields ? "" : "; --show-managed-fields shows more";
    await this.#session.printLine(this.#session.paint("dim", `  (no visible change${hint})`));
  }
}
