/** Continuous backups: what can be restored, and what keeps the archive from being complete. */
import type { BackupStatus } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import { usePolled } from "../../api/polled.ts";
import { fetchJson } from "../../api/request.ts";
import { Findings } from "../../components/finding.tsx";
import { formatTime } from "../../components/formats.ts";
import { Skeleton } from "../../components/lazy.tsx";
import { StatusSentence } from "../../components/status-sentence.tsx";
import { flagPage } from "../../shell/flags.ts";
import { findBackupProblems, summarize } from "./summary.ts";
import { Periods, Shards } from "./tables.tsx";
import { Timeline } from "./timeline.tsx";

const REFRESH_MS = 2_000;

export function BackupsPage(): JSX.Element {
  return (
    <div class="page backups">
      <Backups />
    </div>
  );
}

function Backups(): JSX.Element {
  const { value, at, error, refresh } = usePolled<BackupStatus>("/v1/backup", REFRESH_MS);
  const findings = value === null ? [] : findBackupProblems(value, at);
  const isFlagged = findings.length > 0;
  useEffect(() => flagPage("backups", isFlagged), [isFlagged]);
  if (value === null) {
    return error === null ? (
      <Skeleton />
    ) : (
      <StatusSentence tone="bad" sentence={messageOf(error)} />
    );
  }
  const stale = `A leader isn’t responding. Showing the state as of ${formatTime(at)}`;
  const summary =
    error === null ? summarize(value, findings) : ({ tone: "warn", sentence: stale } as const);
  const zone = new Intl.DateTimeFormat("en-US", { timeZoneName: "longOffset" }).formatToParts(at);
  return (
    <>
      <StatusSentence {...summary} />
      <Findings findings={findings} />
      {value.shards.some(({ isEnabled }) => isEnabled) ? (
        <>
          <section>
            <div class="head">
              <h2>Restorable periods</h2>
              <span class="dim">in local time, now {zone.at(-1)?.value}</span>
            </div>
            <Timeline status={value} nowMs={at} />
            <Periods status={value} />
            <p class="note">
              Timeline <code>{value.timeline}</code>. <code>kv backup changes</code> finds a bad
              write, and <code>kv backup restore-prefix</code> undoes it.
            </p>
          </section>
          <Archiving status={value} nowMs={at} onChange={refresh} />
        </>
      ) : (
        <p class="note">
          They let you restore the store to any moment. Turn them on with <code>backup.url</code>,
          or on Kubernetes with <code>spec.backup</code>.
        </p>
      )}
    </>
  );
}

function Archiving({
  status,
  nowMs,
  onChange,
}: {
  status: BackupStatus;
  nowMs: number;
  onChange(): void;
}): JSX.Element {
  const [isSending, setSending] = useState(false);
  const [failure, setFailure] = useState("");
  const start = async (): Promise<void> => {
    setSending(true);
    setFailure(await fetchJson("/v1/backup/full", { method: "POST" }).then(() => "", messageOf));
    setSending(false);
    onChange();
  };
  const isBusy = isSending || status.shards.some(({ runningFull }) => runningFull !== null);
  return (
    <section>
      <div class="head">
        <h2>Archiving</h2>
        <button type="button" class="btn end" disabled={isBusy} onClick={() => void start()}>
          {isBusy ? "Backing up…" : "Back up now"}
        </button>
      </div>
      <p class="bad" role="alert">
        {failure}
      </p>
      <Shards shards={status.shards} nowMs={nowMs} />
    </section>
  );
}
