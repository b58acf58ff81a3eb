/** The members' certificates, and when they expire. */

import { type CertificateHealth, certificateHealth } from "@kvcluster/client/health";
import type { ClusterSecurity } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { Countdown } from "../../components/countdown.tsx";
import { StateLabel } from "../../components/state-label.tsx";

const portNames = { client: "Clients", peer: "Members" } as const;
const tones = {
  Valid: "ok",
  "Expires soon": "warn",
  "Reload failed": "warn",
  Expired: "bad",
  "Not valid yet": "bad",
} as const;

function Row({ row }: { row: CertificateHealth }): JSX.Element {
  return (
    <tr>
      <td class="name">{row.member}</td>
      <td>{portNames[row.port]}</td>
      <td>
        <StateLabel tone={tones[row.state]} text={row.state} />
      </td>
      <td class="num" title={`Until ${new Date(row.expiresAt).toLocaleString("en-GB")}`}>
        <Countdown
          endsAt={row.expiresAt}
          ofMs={row.lifetimeMs}
          isLate={tones[row.state] !== "ok"}
        />
      </td>
      <td class="num" data-l="Renewed">
        {row.renewals === 0 ? "–" : `${row.renewals} ×`}
      </td>
    </tr>
  );
}

export function Certificates({ security }: { security: ClusterSecurity }): JSX.Element {
  const rows = certificateHealth(security);
  return (
    <section>
      <div class="head">
        <h2>Certificates</h2>
        <span class="dim">members load new ones without a restart</span>
      </div>
      {rows.length === 0 ? null : (
        <table class="list">
          <thead>
            <tr>
              <th scope="col">Member</th>
              <th scope="col">Used for</th>
              <th scope="col">State</th>
              <th scope="col" class="num">
                Expires in
              </th>
              <th scope="col" class="num">
                Renewed
              </th>
            </tr>
          </thead>
          <tbody>
            {rows.map((row) => (
              <Row key={`${row.member} ${row.port}`} row={row} />
            ))}
          </tbody>
        </table>
      )}
      {rows.some(({ port }) => port === "client") ? null : (
        <p class="note">
          Clients connect without TLS, so tokens and values can be read in transit. Set{" "}
          <code>tls.certificateFile</code>, or on Kubernetes <code>spec.tls</code>.
        </p>
      )}
    </section>
  );
}
