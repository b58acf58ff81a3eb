/** Locks with their holders and waiters, and leases. */
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import { Countdown, clock } from "../../components/countdown.tsx";
import { formatCount } from "../../components/formats.ts";
import { Icon } from "../../components/icon.tsx";
import { Skeleton } from "../../components/lazy.tsx";
import { StateLabel } from "../../components/state-label.tsx";
import { StatusSentence } from "../../components/status-sentence.tsx";
import { route, urlOf } from "../../route.ts";
import { flagPage } from "../../shell/flags.ts";
import { isLate, type KnownLease, type LockQueue, type Waiter } from "./locks.ts";
import { type Coordination, LEASES_MAX, useLocks } from "./use-locks.ts";
import { Watches } from "./watches.tsx";

function shortId(id: string): string {
  return id.length > 9 ? `${id.slice(0, 4)}…${id.slice(-4)}` : id;
}

function nameOf({ about, lease }: Waiter): string {
  return [about, lease.creator].filter(Boolean).join(" · ") || `Lease ${shortId(lease.id)}`;
}

function Remaining({ lease }: { lease: KnownLease }): JSX.Element {
  const late = isLate(lease, clock.value);
  return (
    <>
      <Countdown endsAt={lease.endsAt} ofMs={lease.ttlMs} isLate={late} />
      {late ? <StateLabel tone="warn" text="Not renewed" /> : null}
    </>
  );
}

function Locks({ locks, shown }: { locks: readonly LockQueue[]; shown: LockQueue }): JSX.Element {
  return (
    <section>
      <div class="head">
        <h2>Locks</h2>
        <span class="dim">{locks.length}</span>
      </div>
      <table class="list locks">
        <thead>
          <tr>
            <th scope="col">Lock</th>
            <th scope="col">Holder</th>
            <th scope="col">Expires in</th>
            <th scope="col" class="num">
              Waiting
            </th>
          </tr>
        </thead>
        <tbody>
          {locks.map((lock) => {
            const [holder] = lock.waiters;
            if (holder === undefined) return null;
            const isShown = lock === shown;
            return (
              <tr key={lock.name} class={isShown ? "on" : ""}>
                <td>
                  <a
                    href={urlOf("coordination", { lock: lock.name })}
                    aria-current={isShown ? "true" : undefined}
                  >
                    {lock.name}
                  </a>
                </td>
                <td>{nameOf(holder)}</td>
                <td>
                  <Remaining lease={holder.lease} />
                </td>
                <td class="num" data-l="Waiting">
                  {lock.waiters.length - 1}
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </section>
  );
}

function Queue({ lock: { name, waiters } }: { lock: LockQueue }): JSX.Element {
  return (
    <section aria-label={`Who holds ${name} and who waits`}>
      <div class="head">
        <h2>{name}</h2>
      </div>
      <ol class="queue">
        {waiters.map((waiter, at) => (
          <li key={waiter.lease.id}>
            <i>{at === 0 ? <Icon name="lock" /> : at}</i>
            <span class="cut" title={nameOf(waiter)}>
              {nameOf(waiter)}
            </span>
            <Countdown endsAt={waiter.lease.endsAt} ofMs={waiter.lease.ttlMs} />
            <small>
              {at === 0 ? "Holder" : at === 1 ? "Next waiter" : "Waiter"} · fencing token{" "}
              {formatCount(waiter.token)}
            </small>
          </li>
        ))}
      </ol>
    </section>
  );
}

function Leases({ leases, isCut }: Coordination): JSX.Element {
  return (
    <section class="leases">
      <div class="head">
        <h2>Leases</h2>
        <span class="dim">
          {isCut ? `the first ${LEASES_MAX}` : leases.length}, soonest to expire first
        </span>
      </div>
      <table class="list">
        <thead>
          <tr>
            <th scope="col">Lease</th>
            <th scope="col">First key</th>
            <th scope="col">Expires in</th>
            <th scope="col" class="num">
              Keys
            </th>
          </tr>
        </thead>
        <tbody>
          {leases.map((lease) => (
            <tr key={lease.id}>
              <td class="mono">{shortId(lease.id)}</td>
              <td class="mono cut">{lease.keys[0]?.key ?? "–"}</td>
              <td>
                <Remaining lease={lease} />
              </td>
              <td class="num" data-l="Keys">
                {formatCount(lease.keys.length)}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function plural(count: number, one: string, many: string): string {
  return count === 1 ? `1 ${one}` : `${formatCount(count)} ${many}`;
}

function sentenceOf({ locks, leases }: Coordination, late: LockQueue | undefined): string {
  if (leases.length === 0) return "No locks are held, and there are no leases";
  const waiting = locks.reduce((sum, { waiters }) => sum + waiters.length - 1, 0);
  const held = plural(locks.length, "lock is held", "locks are held");
  const wait =
    waiting === 0
      ? "no client is waiting"
      : plural(waiting, "client is waiting", "clients are waiting");
  return late === undefined
    ? `${held}, ${wait}`
    : `${held}, ${wait}. The holder of ${late.name} stopped renewing`;
}

export function CoordinationPage(): JSX.Element {
  const { value, error } = useLocks();
  const late = value?.locks.find(({ waiters: [holder] }) => {
    return holder !== undefined && isLate(holder.lease, clock.value);
  });
  const isFlagged = late !== undefined;
  useEffect(() => flagPage("coordination", isFlagged), [isFlagged]);
  if (value === null) {
    if (error === null) return <Skeleton />;
    return (
      <div class="page">
        <StatusSentence tone="bad" sentence={messageOf(error)} />
      </div>
    );
  }
  const wanted = route.value.query.get("lock");
  const shown = value.locks.find(({ name }) => name === wanted) ?? value.locks[0];
  const stale = "The cluster isn’t responding. Showing its last known state";
  return (
    <div class="page">
      <StatusSentence
        tone={late === undefined && error === null ? "ok" : "warn"}
        sentence={error === null ? sentenceOf(value, late) : stale}
      />
      {shown === undefined ? (
        <p class="empty">
          No locks are held. Try <code>kv lock deploy -- sleep 60</code> in a terminal.
        </p>
      ) : (
        <div class="split">
          <Locks locks={value.locks} shown={shown} />
          <Queue lock={shown} />
        </div>
      )}
      {value.leases.length === 0 ? null : <Leases {...value} />}
      <Watches />
    </div>
  );
}
