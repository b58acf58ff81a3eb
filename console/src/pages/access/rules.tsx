/** The rules as tables: what they grant, to whom, and whether they can ever apply. */
import {
  type AccessRules,
  type ClientLimitName,
  type ClientLimits,
  clientLimitNames,
  type Grant,
  type KeyInForce,
  type PolicyInForce,
} from "@kvcluster/protocol";
import type { JSX } from "preact";
import { formatBytes, formatCount } from "../../components/formats.ts";
import { StateLabel } from "../../components/state-label.tsx";

/** Maximum number of policies shown. There may be thousands, which a query narrows down. */
const SHOWN_MAX = 200;

export function GrantList({ grants }: { grants: readonly Grant[] }): JSX.Element {
  return (
    <ul class="grants">
      {grants.map(({ prefix, verbs }) => (
        <li key={`${prefix} ${verbs}`}>
          {verbs.join(", ")} {prefix === "" ? "on all keys" : <code>{prefix}</code>}
        </li>
      ))}
    </ul>
  );
}

function Match({ match }: Pick<PolicyInForce, "match">): JSX.Element {
  return (
    <ul class="grants">
      {Object.entries(match).map(([claim, accepted]) => (
        <li key={claim}>
          <span class="dim">{claim}</span> <code>{[accepted].flat().join(" or ")}</code>
        </li>
      ))}
    </ul>
  );
}

const limitWords: Readonly<Record<ClientLimitName, (limit: number) => string>> = {
  requestsPerSecond: (limit) => `${formatCount(limit)} requests/s`,
  bytesPerSecond: (limit) => `${formatBytes(limit)}/s`,
  requestsInFlight: (limit) => `${formatCount(limit)} requests in flight`,
  watches: (limit) => `${formatCount(limit)} watches`,
  leases: (limit) => `${formatCount(limit)} leases`,
};

function describeLimits(limits: ClientLimits): string {
  return clientLimitNames
    .flatMap((name) => (limits[name] === undefined ? [] : limitWords[name](limits[name])))
    .join(", ");
}

function PolicyRow({ policy }: { policy: PolicyInForce }): JSX.Element {
  const { name, match, grants, limits = {}, warning } = policy;
  return (
    <tr>
      <td class="name">{name}</td>
      <td>
        <GrantList grants={grants} />
        {Object.keys(limits).length === 0 ? null : (
          <p class="note">At most {describeLimits(limits)}</p>
        )}
      </td>
      <td>
        {warning === undefined ? (
          <StateLabel tone="ok" text="Active" />
        ) : (
          <StateLabel tone="warn" text="Matches no token" />
        )}
      </td>
      <td>
        <Match match={match} />
        {warning === undefined ? null : <p class="note">{warning}</p>}
      </td>
    </tr>
  );
}

export function Policies({ policies }: Pick<AccessRules, "policies">): JSX.Element | null {
  return policies.length === 0 ? null : (
    <section class="rules">
      <div class="head">
        <h2>Policies</h2>
        <span class="dim">
          {policies.length > SHOWN_MAX ? `the first ${SHOWN_MAX} of ` : ""}
          {policies.length}; change them in the policies file or in spec.auth
        </span>
      </div>
      <table class="list">
        <thead>
          <tr>
            <th scope="col">Policy</th>
            <th scope="col">Grants</th>
            <th scope="col">State</th>
            <th scope="col">To tokens with</th>
          </tr>
        </thead>
        <tbody>
          {policies.slice(0, SHOWN_MAX).map((policy) => (
            <PolicyRow key={policy.name} policy={policy} />
          ))}
        </tbody>
      </table>
    </section>
  );
}

function KeyRow({ one }: { one: KeyInForce }): JSX.Element {
  return (
    <tr>
      <td class="name">{one.name}</td>
      <td>
        <code>{one.issuer}</code>
      </td>
      <td>{one.grants === "trusted" ? "From tokens" : "From policies only"}</td>
      <td data-l="For">{one.audiences.join(", ")}</td>
      <td data-l="Algorithm">{one.algorithm}</td>
      <td data-l="Fingerprint" class="mono dim">
        {one.fingerprint}
      </td>
    </tr>
  );
}

/**
 * Lists token signing keys.
 * @param isFiltered true if only the trusted keys are listed
 */
export function Keys({ keys, isFiltered }: KeysProps): JSX.Element | null {
  return keys.length === 0 ? null : (
    <section class="rules">
      <div class="head">
        <h2>{isFiltered ? "Trusted keys" : "Keys"}</h2>
        <span class="dim">
          {isFiltered
            ? "tokens signed with these keys can also grant this"
            : "used to verify tokens"}
        </span>
      </div>
      <table class="list">
        <thead>
          <tr>
            <th scope="col">Key</th>
            <th scope="col">Issuer</th>
            <th scope="col">Rights</th>
            <th scope="col">Audience</th>
            <th scope="col">Algorithm</th>
            <th scope="col">Fingerprint</th>
          </tr>
        </thead>
        <tbody>
          {keys.map((one) => (
            <KeyRow key={`${one.name} ${one.fingerprint}`} one={one} />
          ))}
        </tbody>
      </table>
    </section>
  );
}

interface KeysProps extends Pick<AccessRules, "keys"> {
  readonly isFiltered: boolean;
}
