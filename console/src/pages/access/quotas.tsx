/** How much may be stored under each prefix, and how much is. */
import type { QuotaInForce } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { formatBytes, formatCount } from "../../components/formats.ts";
import { StateLabel } from "../../components/state-label.tsx";

/** As `kv check` has it. */
const ALMOST_FULL = 0.9;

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

/** The larger one of both shares. */
function shareOf({ keys, bytes, used }: QuotaInForce): number {
  const share = (part: number, limit: number | undefined): number =>
    limit === undefined ? 0 : limit === 0 ? 1 : part / limit;
  return Math.max(share(used.keys, keys), share(used.bytes, bytes));
}

function State({ quota }: { quota: QuotaInForce }): JSX.Element {
  const share = shareOf(quota);
  if (share >= 1) return <StateLabel tone="bad" text="Full" />;
  if (share >= ALMOST_FULL) return <StateLabel tone="warn" text="Almost full" />;
  return <StateLabel tone="ok" text="Has room" />;
}

export function Quotas({ quotas }: { quotas: readonly QuotaInForce[] }): JSX.Element | null {
  return quotas.length === 0 ? null : (
    <section class="rules">
      <div class="head">
        <h2>Quotas</h2>
        <span class="dim">for what is stored, whoever writes it; deletes always work</span>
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
