/** Shows the quota of each prefix and how much of it is used. */
import { quotaState } from "@kvcluster/client/health";
import type { QuotaInForce } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { formatBytes, formatCount } from "../../components/formats.ts";
import { StateLabel } from "../../components/state-label.tsx";

const tones = { Full: "bad", "Almost full": "warn", OK: "ok" } as const;

interface UseProps {
  readonly used: number;
  readonly limit: number | undefined;
  readonly format: (value: number) => string;
}

function Use({ used, limit, format }: UseProps): JSX.Element {
  return (
    <>
      {format(used)}
      {limit === undefined ? null : <span class="dim"> of {format(limit)}</span>}
    </>
  );
}

function State({ quota }: { quota: QuotaInForce }): JSX.Element {
  const state = quotaState(quota);
  return <StateLabel tone={tones[state]} text={state} />;
}

export function Quotas({ quotas }: { quotas: readonly QuotaInForce[] }): JSX.Element | null {
  return quotas.length === 0 ? null : (
    <section class="rules">
      <div class="head">
        <h2>Quotas</h2>
        <span class="dim">limit the data under a prefix; deletes are always allowed</span>
      </div>
      <table class="list">
        <thead>
          <tr>
            <th scope="col">Prefix</th>
            <th scope="col">Keys</th>
            <th scope="col">State</th>
            <th scope="col">Size</th>
          </tr>
        </thead>
        <tbody>
          {quotas.map((quota) => (
            <tr key={quota.prefix}>
              <td>{quota.prefix === "" ? "all keys" : <code>{quota.prefix}</code>}</td>
              <td data-l="Keys">
                <Use used={quota.used.keys} limit={quota.keys} format={formatCount} />
              </td>
              <td>
                <State quota={quota} />
              </td>
              <td data-l="Size">
                <Use used={quota.used.bytes} limit={quota.bytes} format={formatBytes} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
