/** Goes to an earlier state of the keys, by its time or its revision. */
import type { RevisionAtTime } from "@kvcluster/protocol";
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import { fetchJson } from "../../api/request.ts";
import { formatCount, formatDateTime } from "../../components/formats.ts";
import { Icon } from "../../components/icon.tsx";
import { isCompacted } from "./history.ts";
import { goTo, linkTo } from "./links.ts";
import { readableRevision } from "./list-all.ts";
import type { BrowserView } from "./view.ts";

const FROM_BACKUP = "kv backup restore-prefix can restore older keys from a backup.";

const lastFound = signal<RevisionAtTime | null>(null);

/** Explains the error of a read in the past. */
export function explainCompaction(error: unknown): never {
  if (!isCompacted(error)) throw error;
  throw new Error(`The history no longer goes back that far. ${FROM_BACKUP}`, { cause: error });
}

async function revisionAt(localTime: string): Promise<number> {
  const found = await fetchJson<RevisionAtTime>(`/v1/revision?timeMs=${Date.parse(localTime)}`);
  lastFound.value = found;
  if (found.revision !== null) return found.revision;
  const start = `This node knows no times before ${formatDateTime(found.timeMs)}.`;
  throw new Error(`${start} Use a revision, or a node that has run longer. ${FROM_BACKUP}`);
}

export function Past({ view }: { view: BrowserView }): JSX.Element {
  const [problem, setProblem] = useState("");
  const [start] = useState(formatDateTime(lastFound.value?.timeMs ?? Date.now()).replace(" ", "T"));
  const show = async (fields: FormData): Promise<void> => {
    const time = fields.get("time");
    const at = time === null ? Number(fields.get("revision")) : await revisionAt(String(time));
    await readableRevision(view.prefix, at).catch(explainCompaction);
    goTo({ ...view, at });
  };
  const submit = (event: Event & { currentTarget: HTMLFormElement }): void => {
    event.preventDefault();
    setProblem("");
    show(new FormData(event.currentTarget)).catch((error) => setProblem(messageOf(error)));
  };
  return (
    <>
      <form class="past-form" onSubmit={submit}>
        <label for="as-of-time">As of local time</label>
        <input
          id="as-of-time"
          name="time"
          class="field"
          type="datetime-local"
          step={1}
          defaultValue={start}
          required
        />
        <button type="submit" class="btn">
          Show
        </button>
      </form>
      <form class="past-form" onSubmit={submit}>
        <label for="as-of">As of revision</label>
        <input id="as-of" name="revision" class="field" type="number" min={1} required />
        <button type="submit" class="btn">
          Show
        </button>
      </form>
      {problem === "" ? null : (
        <p class="bad" role="alert">
          {problem}
        </p>
      )}
    </>
  );
}

/** A banner which says that a past revision is shown, with a link back to the current one. */
export function PastBanner({ view, at }: { view: BrowserView; at: number }): JSX.Element {
  const found = lastFound.value;
  return (
    <p class="past" role="status">
      <Icon name="clock" />
      <span>
        This is revision <b>{formatCount(at)}</b>
        {found?.revision === at ? ` of ${formatDateTime(found.timeMs)}` : ""}, not now.
      </span>
      <a href={linkTo({ ...view, at: null })}>Back to now</a>
    </p>
  );
}
