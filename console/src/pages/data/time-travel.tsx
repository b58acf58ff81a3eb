/** A timeline of a key's versions. Any two can be compared, and each can be restored. */
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { Dialog } from "../../components/dialog.tsx";
import { formatCount } from "../../components/formats.ts";
import { type ByteString, showBytes, showText } from "./byte-string.ts";
import { useHistory } from "./history.ts";
import { linkTo, mayWrite } from "./links.ts";
import { changedMeanwhile, type StoredValue, writeKey } from "./stored-key.ts";
import { DiffView } from "./value/diff-view.tsx";
import { describeChange } from "./value/difference.ts";
import type { BrowserView } from "./view.ts";

interface SliderProps {
  readonly count: number;
  /** The slider positions of the two versions being compared, counted from the oldest version. */
  readonly from: number;
  readonly to: number;
  readonly nameOf: (view: number) => string;
  readonly onChange: (from: number, to: number) => void;
}

function Slider({ count, from, to, nameOf, onChange }: SliderProps): JSX.Element {
  const last = count - 1;
  const left = (view: number): string => `calc(8px + (100% - 16px) * ${view / last})`;
  const handle = (name: "from" | "to", value: number): JSX.Element => (
    <input
      class={name}
      type="range"
      min={0}
      max={last}
      value={value}
      aria-label={`Compare ${name} revision`}
      aria-valuetext={nameOf(value)}
      onInput={({ currentTarget }) => {
        const next = Number(currentTarget.value);
        // The slider's handles can't cross: the older version is always on the left.
        if (name === "from") onChange(Math.min(next, to - 1), to);
        else onChange(from, Math.max(next, from + 1));
        currentTarget.value = String(
          name === "from" ? Math.min(next, to - 1) : Math.max(next, from + 1),
        );
      }}
    />
  );
  return (
    <div class="slider">
      <span class="track" />
      <span class="range" style={{ left: left(from), right: `calc(100% - ${left(to)})` }} />
      {Array.from({ length: count }, (_, view) => (
        <span key={nameOf(view)} class="tick" style={{ left: left(view) }} />
      ))}
      {handle("from", from)}
      {handle("to", to)}
    </div>
  );
}

export interface TimeTravelProps {
  readonly view: BrowserView;
  readonly name: ByteString;
  readonly latest: StoredValue;
  readonly onChanged: () => void;
}

export function TimeTravel({ view, name, latest, onChanged }: TimeTravelProps): JSX.Element | null {
  const { versions, end } = useHistory(name, latest);
  const newest = versions.length - 1;
  const chosen = useSignal<readonly [number, number] | null>(null);
  /** The key's version to restore, and its latest one, which must still be current then. */
  const restored = useSignal<Pick<RestoreProps, "restored" | "latest"> | null>(null);
  useEffect(() => {
    chosen.value = null;
  }, [chosen, latest]);
  // Count the compared versions from the newest, so they don't shift as older ones load.
  const [fromAge, toAge] = chosen.value ?? [1, 0];
  const before = versions[fromAge];
  const after = versions[toAge];
  const revisionAt = (at: number): string => formatCount(versions[newest - at]?.modRevision ?? 0);
  return (
    <section class="travel" aria-label="Time travel">
      <div class="head">
        <h2>Time travel</h2>
        {before === undefined || after === undefined ? null : (
          <span class="dim">
            {formatCount(before.modRevision)} → {formatCount(after.modRevision)}
          </span>
        )}
        {before !== undefined && view.at === null && mayWrite(name) ? (
          <button
            type="button"
            class="link end"
            onClick={() => {
              restored.value = { restored: before, latest };
            }}
          >
            Restore {formatCount(before.modRevision)}…
          </button>
        ) : null}
      </div>
      {before === undefined ? null : (
        <Slider
          count={versions.length}
          from={newest - fromAge}
          to={newest - toAge}
          nameOf={revisionAt}
          onChange={(from, to) => {
            chosen.value = [newest - from, newest - to];
          }}
        />
      )}
      <div class="compare">
        <div>
          <ol class="history" reversed>
            {versions.map(({ modRevision, value, version }, age) => (
              <li key={modRevision} class={age === toAge ? "to" : age === fromAge ? "from" : ""}>
                <div class="at">
                  <a href={linkTo({ ...view, at: modRevision })}>{formatCount(modRevision)}</a>
                  <span>version {formatCount(version)}</span>
                </div>
                {age < newest || end?.startsWith("Created") === true
                  ? showText(describeChange(versions[age + 1]?.value ?? null, value))
                  : ""}
              </li>
            ))}
          </ol>
          {end === null || end.startsWith("Created") ? null : <p class="note">{end}</p>}
        </div>
        {before === undefined || after === undefined ? null : (
          <DiffView before={before.value} after={after.value} />
        )}
      </div>
      {restored.value === null ? null : (
        <Restore
          {...restored.value}
          name={name}
          onChanged={onChanged}
          onClose={() => {
            restored.value = null;
          }}
        />
      )}
    </section>
  );
}

interface RestoreProps extends Pick<TimeTravelProps, "name" | "latest" | "onChanged"> {
  readonly restored: StoredValue;
  readonly onClose: () => void;
}

function Restore({ name, latest, restored, onChanged, onClose }: RestoreProps): JSX.Element {
  return (
    <Dialog
      title={`Restore revision ${formatCount(restored.modRevision)}?`}
      confirm="Restore"
      onConfirm={async () => {
        const isDone = await writeKey(name, restored.value, latest);
        onChanged();
        if (!isDone) throw changedMeanwhile(name);
      }}
      onClose={onClose}
    >
      <p>
        <code>{showBytes(name)}</code> gets the value that it had then, as a new version. The value
        of revision {formatCount(latest.modRevision)} stays in the history.
      </p>
    </Dialog>
  );
}
