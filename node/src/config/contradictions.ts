/** Settings that are each valid but cannot all be meant. Pure; says which settings and why. */
import type { AuthKeyConfig, Config } from "./types.ts";

/** Settings that contradict each other. */
export interface Contradiction {
  readonly paths: readonly string[];
  readonly why: string;
}

/** [smaller, larger]: the first must not be above the second. */
const ordered: readonly (readonly [string, string])[] = [
  ["timeouts.requestDefaultMs", "timeouts.requestMaxMs"],
  ["timeouts.headersMs", "timeouts.bodyMs"],
  ["limits.pageItemsDefault", "limits.pageItemsMax"],
  ["raft.tickMs", "raft.heartbeatIntervalMs"],
  ["raft.appendBytesMax", "raft.inflightBytesMax"],
  ["limits.bodyBytesMax", "limits.uploadBytesMax"],
  ["limits.valueBytesMax", "raft.uncommittedBytesMax"],
  ["limits.valueBytesMax", "replica.proposalBytesMax"],
  ["replica.healthCheckMs", "replica.healthTimeoutMs"],
  ["log.entriesKept", "log.entriesKeptMax"],
  ["peers.reconnectMinMs", "peers.reconnectMaxMs"],
  ["limits.bodyBytesMax", "peers.queueBytesMax"],
];

function valueAt(config: Config, path: string): number {
  return Number(
    path.split(".").reduce<unknown>((inner, name) => Reflect.get(Object(inner), name), config),
  );
}

function orderProblems(config: Config): Contradiction[] {
  return ordered
    .filter(([low, high]) => valueAt(config, low) > valueAt(config, high))
    .map(([low, high]) => ({
      paths: [low, high],
      why: `${low}: ${valueAt(config, low)} must not be above ${high}: ${valueAt(config, high)}`,
    }));
}

function sizeProblems({ limits }: Config): Contradiction[] {
  const problems: Contradiction[] = [];
  // One put of the largest value must fit a batch: base64 makes 4 characters of 3 bytes.
  const bodyBytesMin = Math.ceil((limits.valueBytesMax + limits.keyBytesMax) / 3) * 4 + 256;
  if (limits.bodyBytesMax < bodyBytesMin) {
    problems.push({
      paths: ["limits.bodyBytesMax", "limits.valueBytesMax"],
      why: `limits.bodyBytesMax: must be at least ${bodyBytesMin} to hold the largest value`,
    });
  }
  const headerBytesMin = limits.keyBytesMax * 3 + 2048;
  if (limits.headerBytesMax < headerBytesMin) {
    problems.push({
      paths: ["limits.headerBytesMax", "limits.keyBytesMax"],
      why: `limits.headerBytesMax: must be at least ${headerBytesMin} for a percent-encoded key`,
    });
  }
  return problems;
}

function raftProblems({ raft }: Config): Contradiction[] {
  if (raft.electionTimeoutMs >= raft.heartbeatIntervalMs * 3) return [];
  return [
    {
      paths: ["raft.electionTimeoutMs", "raft.heartbeatIntervalMs"],
      why: "raft.electionTimeoutMs: must be at least three heartbeat intervals",
    },
  ];
}

function portOf(hostPort: string): number {
  return Number(hostPort.slice(hostPort.lastIndexOf(":") + 1));
}

function addressProblems({ listen, advertise }: Config): Contradiction[] {
  const problems: Contradiction[] = [];
  const listeners = [
    ["listen.http", listen.http],
    ["listen.peer", listen.peer],
    ["listen.metrics", listen.metrics],
    ...(listen.etcd === "" ? [] : ([["listen.etcd", listen.etcd]] as const)),
  ] as const;
  for (const [i, [path, address]] of listeners.entries()) {
    if (portOf(address) > 65_535) {
      problems.push({ paths: [path], why: `${path}: port ${portOf(address)} does not exist` });
    }
    const twin = listeners.slice(0, i).find(([, other]) => other === address);
    if (twin !== undefined && portOf(address) !== 0) {
      problems.push({ paths: [twin[0], path], why: `${path}: ${address} is also ${twin[0]}` });
    }
  }
  const wildcard = /^(0\.0\.0\.0|\[[:0]+\]):/;
  if (wildcard.test(listen.peer) && advertise.peerAddress === "") {
    problems.push({
      paths: ["advertise.peerAddress", "listen.peer"],
      why: "advertise.peerAddress: must be set when listen.peer names no host of its own",
    });
  }
  if (wildcard.test(listen.http) && advertise.clientAddress === "") {
    problems.push({
      paths: ["advertise.clientAddress", "listen.http"],
      why: "advertise.clientAddress: must be set when listen.http names no host of its own",
    });
  }
  return problems;
}

function tlsProblems({ tls, advertise }: Config): Contradiction[] {
  const [certificate, key] = ["tls.certificateFile", "tls.keyFile"];
  if ((tls.certificateFile === "") !== (tls.keyFile === "")) {
    return [{ paths: [certificate, key], why: `${certificate} and ${key}: set both or neither` }];
  }
  if (tls.certificateFile === "") {
    const problems = (["clientCaFile", "identityCaFile", "memberCaFile"] as const)
      .filter((name) => tls[name] !== "")
      .map((name) => ({
        paths: [`tls.${name}`, certificate],
        why: `tls.${name}: needs ${certificate}, since it's only used with TLS`,
      }));
    if (tls.mode === "required") return problems;
    const why = `tls.mode: ${tls.mode} needs ${certificate}, or no client can use TLS`;
    return [...problems, { paths: ["tls.mode", certificate], why }];
  }
  if (tls.mode === "accepted" || !advertise.clientAddress.startsWith("http:")) return [];
  const why = `advertise.clientAddress: must begin with https:// because of ${certificate}`;
  return [{ paths: ["advertise.clientAddress", certificate], why }];
}

const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|\[::1\]):/;

/** Tokens and values cross a network unencrypted only if somebody has asked for it. */
function plainProblems({ tls, listen, advertise }: Config): Contradiction[] {
  if (tls.certificateFile !== "" || advertise.clientAddress !== "") return [];
  return (["http", "etcd"] as const)
    .filter((port) => listen[port] !== "" && !LOOPBACK.test(listen[port]))
    .map((port) => ({
      paths: [`listen.${port}`, "tls.certificateFile"],
      why:
        `listen.${port}: other machines can reach ${listen[port]}, so set tls.certificateFile. ` +
        "To do without TLS, set advertise.clientAddress to an http:// URL",
    }));
}

function peerTlsProblems({ peers: { tls } }: Config): Contradiction[] {
  const names = ["certificateFile", "keyFile", "caFile"] as const;
  const paths = names.map((name) => `peers.tls.${name}`);
  const given = names.filter((name) => tls[name] !== "").length;
  if (given === 0 || given === names.length) return [];
  return [{ paths, why: `${paths.join(", ")}: set all three. \`kv peer-certs\` issues the files` }];
}

/** What is wrong with the way a key is named: one key with its algorithm, or a set of keys. */
function findKeyFault(key: AuthKeyConfig): string | null {
  const fields = ["keyId", "algorithm", "file", "jwksFile", "jwksUrl"] as const;
  const given = fields.filter((field) => field in key);
  const last = given.pop();
  if (last === "jwksFile" || last === "jwksUrl") {
    return given.length === 0 ? null : `${given.join(" and ")} must be left out beside ${last}`;
  }
  return key.algorithm !== undefined && key.file !== undefined
    ? null
    : "needs algorithm and file, or jwksFile alone, or jwksUrl alone";
}

/** What comes from an issuer needs TLS, unless it stays on this machine. */
const ISSUER_URL = /^(https:\/\/|http:\/\/(localhost|127\.\d+\.\d+\.\d+|\[::1\])(?=[:/]|$))/;

/** Settings are logged, so it must have no password. */
function findUrlFault({ jwksUrl }: AuthKeyConfig): string | null {
  if (jwksUrl === undefined) return null;
  const host = jwksUrl.split("/")[2] ?? "";
  if (ISSUER_URL.test(jwksUrl) && host !== "" && !host.includes("@")) return null;
  return "jwksUrl must be a URL such as https://id.example/keys, without a user or a password";
}

/** The console's content security policy names it, where `*` and `;` have a meaning. */
const SIGN_IN_HOST = /^[\w.:[\]-]+$/;

function findSignInFault({ consoleClientId, audiences, issuer }: AuthKeyConfig): string | null {
  if (consoleClientId === undefined) return null;
  if (!audiences.includes(consoleClientId)) return "consoleClientId must be one of its audiences";
  const isUrl = ISSUER_URL.test(issuer) && SIGN_IN_HOST.test(URL.parse(issuer)?.host ?? "");
  return isUrl ? null : "consoleClientId needs an issuer such as https://id.example";
}

function authProblems({ auth }: Config): Contradiction[] {
  const problems: Contradiction[] = [];
  for (const key of auth.keys) {
    const fault = findKeyFault(key) ?? findUrlFault(key) ?? findSignInFault(key);
    if (fault === null) continue;
    problems.push({ paths: ["auth.keys"], why: `auth.keys: key "${key.name}": ${fault}` });
  }
  const names = auth.keys.map((key) => key.name);
  const twice = names.find((name, i) => names.indexOf(name) !== i);
  if (twice !== undefined) {
    problems.push({ paths: ["auth.keys"], why: `auth.keys: two keys are named "${twice}"` });
  }
  if (auth.policiesFile === "" && auth.keys.every((key) => key.grants === "policies")) {
    problems.push({
      paths: ["auth.keys", "auth.policiesFile"],
      why: "auth.policiesFile: must be set when no key is trusted to grant, or nobody may act",
    });
  }
  return problems;
}

/** Everything that contradicts. */
export function contradictions(config: Config): readonly Contradiction[] {
  return [
    ...orderProblems(config),
    ...sizeProblems(config),
    ...raftProblems(config),
    ...addressProblems(config),
    ...tlsProblems(config),
    ...plainProblems(config),
    ...peerTlsProblems(config),
    ...authProblems(config),
  ];
}
