/** Shows the clients that have limits, and how much of them they use. */
import { type ClientLimitName, clientLimitNames } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { formatBytes, formatCount, formatSubject } from "../../components/formats.ts";
import { StateLabel } from "../../components/state-label.tsx";
import { urlOf } from "../../route.ts";
import type { ClientRow, Use } from "./clients.ts";

const titles: Readonly<Record<ClientLimitName, string>> = {
  requestsPerSecond: "Requests/s",
  bytesPerSecond: "Data/s",
  requestsInFlight: "In flight",
  watches: "Watches",
  leases: "Leases",
};

function formatOf(name: ClientLimitName): (value: number) => string {
  return name === "bytesPerSecond" ? formatBytes : (value) => formatCount(Math.round(value));
}

function Cell({ name, use }: { name: ClientLimitName; use: Use | undefined }): JSX.Element {
  const format = formatOf(name);
  // Show a dash if there is no limit. Phones hide such cells to save space.
  if (use === undefined) return <td class="num dim unlimited">–</td>;
  return (
    <td class="num" data-l={titles[name]}>
      {use.used === null ? "–" : format(use.used)} <span class="dim">of {format(use.limit)}</span>
    </td>
  );
}

function Row({ client }: { client: ClientRow }): JSX.Element {
  return (
    <tr>
      <td class="name cut" title={client.subject}>
        {formatSubject(client.subject) || "without a subject"}
      </td>
      <td class="cut dim" title={client.issuer}>
        {client.issuer.replace("https://", "")}
      </td>
      <td>
        {client.isAtLimit ? (
          <StateLabel tone="warn" text="At its limit" />
        ) : (
          <StateLabel tone="ok" text="Within limits" />
        )}
      </td>
      {clientLimitNames.map((name) => (
        <Cell key={name} name={name} use={client.uses.get(name)} />
      ))}
      <td class="num" data-l="Rejected">
        {formatCount(client.rejected)}
      </td>
    </tr>
  );
}

export function Limits({ clients }: { clients: readonly ClientRow[] }): JSX.Element {
  return (
    <section class="limits">
      <div class="head">
        <h2>Limits</h2>
        <span class="dim">
          {clients.length === 0 ? "none in use" : "limits apply per member; the busiest is shown"}
        </span>
      </div>
      {clients.length === 0 ? (
        <p class="note">
          No client with limits has been active recently. <a href={urlOf("access")}>Policies</a> can
          set limits, so that one client can’t starve the others.
        </p>
      ) : (
        <table class="list">
          <thead>
            <tr>
              <th scope="col">Client</th>
              <th scope="col">Issuer</th>
              <th scope="col">State</th>
              {clientLimitNames.map((name) => (
                <th key={name} scope="col" class="num">
                  {titles[name]}
                </th>
              ))}
              <th scope="col" class="num">
                Rejected
              </th>
            </tr>
          </thead>
          <tbody>
            {clients.map((client) => (
              <Row key={`${client.issuer} ${client.subject}`} client={client} />
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}
