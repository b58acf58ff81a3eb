/** Finds settings that are valid on their own but conflict with each other. Pure. */
import type { Settings } from "./schema.ts";
import { valueAt } from "./settings.ts";

type AuthKeyConfig = Settings["auth"]["keys"][number];

/** Settings that contradict each other. */
export interface Conflict {
  readonly paths: readonly string[];
  readonly message: string;
}

/** Pairs of settings in which the first must not exceed the second. */
const ordered: readonly (readonly [string, string])[] = [
  ["timeouts.requestDefaultMs", "timeouts.requestMaxMs"],
  ["limits.bodyBytesMax", "limits.memoryBudgetBytes"],
];

function orderProblems(config: Settings): Conflict[] {
  return ordered
    .filter(([low, high]) => Number(valueAt(config, low)) > Number(valueAt(config, high)))
    .map(([low, high]) => ({
      paths: [low, high],
      message: `${low}: ${valueAt(config, low)} must not exceed ${high}: ${valueAt(config, high)}`,
    }));
}

function sizeProblems({ limits }: Settings): Conflict[] {
  const problems: Conflict[] = [];
  // A request body must fit the largest key and value. Base64 turns 3 bytes into 4.
  const bodyBytesMin = Math.ceil((limits.valueBytesMax + limits.keyBytesMax) / 3) * 4 + 256;
  if (limits.bodyBytesMax < bodyBytesMin) {
    problems.push({
      paths: ["limits.bodyBytesMax", "limits.valueBytesMax"],
      message: `limits.bodyBytesMax: must be at least ${bodyBytesMin} to hold the largest value`,
    });
  }
  return problems;
}

function raftProblems({ raft }: Settings): Conflict[] {
  if (raft.electionTimeoutMs >= raft.heartbeatIntervalMs * 3) return [];
  return [
    {
      paths: ["raft.electionTimeoutMs", "raft.heartbeatIntervalMs"],
      message: "raft.electionTimeoutMs: must be at least three heartbeat intervals",
    },
  ];
}

export function portOf(hostPort: string): number {
  return Number(hostPort.slice(hostPort.lastIndexOf(":") + 1));
}

function addressProblems({ listen, advertise }: Settings): Conflict[] {
  const problems: Conflict[] = [];
  const listeners = [
    ["listen.http", listen.http],
    ["listen.peer", listen.peer],
    ["listen.metrics", listen.metrics],
    ...(listen.etcd === "" ? [] : ([["listen.etcd", listen.etcd]] as const)),
  ] as const;
  for (const [i, [path, address]] of listeners.entries()) {
    if (portOf(address) > 65_535) {
      problems.push({ paths: [path], message: `${path}: port ${portOf(address)} is out of range` });
    }
    const same = listeners.slice(0, i).find(([, other]) => other === address);
    if (same !== undefined && portOf(address) !== 0) {
      problems.push({
        paths: [same[0], path],
        message: `${path}: ${address} is already used by ${same[0]}`,
      });
    }
  }
  const wildcard = /^(0\.0\.0\.0|\[[:0]+\]):/;
  if (wildcard.test(listen.peer) && advertise.peerAddress === "") {
    problems.push({
      paths: ["advertise.peerAddress", "listen.peer"],
      message: "advertise.peerAddress: must be set when listen.peer is a wildcard address",
    });
  }
  if (wildcard.test(listen.http) && advertise.clientAddress === "") {
    problems.push({
      paths: ["advertise.clientAddress", "listen.http"],
      message: "advertise.clientAddress: must be set when listen.http is a wildcard address",
    });
  }
  return problems;
}

function tlsProblems({ tls, advertise }: Settings): Conflict[] {
  const [certificate, key] = ["tls.certificateFile", "tls.keyFile"];
  if ((tls.certificateFile === "") !== (tls.keyFile === "")) {
    return [
      { paths: [certificate, key], message: `${certificate} and ${key}: set both or neither` },
    ];
  }
  if (tls.certificateFile === "") {
    const problems = (["clientCaFile", "identityCaFile"] as const)
      .filter((name) => tls[name] !== "")
      .map((name) => ({
        paths: [`tls.${name}`, certificate],
        message: `tls.${name}: needs ${certificate}, since it's only used with TLS`,
      }));
    if (tls.mode === "required") return problems;
    const message = `tls.mode: ${tls.mode} needs ${certificate}, or no client can use TLS`;
    return [...problems, { paths: ["tls.mode", certificate], message }];
  }
  if (tls.mode === "accepted" || !advertise.clientAddress.startsWith("http:")) return [];
  const message = `advertise.clientAddress: must begin with https:// because of ${certificate}`;
  return [{ paths: ["advertise.clientAddress", certificate], message }];
}

const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|\[::1\]):/;

/** Tokens and values cross a network unencrypted only if the user opts in. */
function plainProblems({ tls, listen, advertise }: Settings): Conflict[] {
  if (tls.certificateFile !== "" || advertise.clientAddress !== "") return [];
  return (["http", "etcd"] as const)
    .filter((port) => listen[port] !== "" && !LOOPBACK.test(listen[port]))
    .map((port) => ({
      paths: [`listen.${port}`, "tls.certificateFile"],
      message:
        `listen.${port}: other machines can reach ${listen[port]}, so set tls.certificateFile. ` +
        "To run without TLS, set advertise.clientAddress to an http:// URL",
    }));
}

function peerTlsProblems({ peers: { tls } }: Settings): Conflict[] {
  const names = ["certificateFile", "keyFile", "caFile"] as const;
  const paths = names.map((name) => `peers.tls.${name}`);
  const given = names.filter((name) => tls[name] !== "").length;
  if (given === 0 || given === names.length) return [];
  return [
    { paths, message: `${paths.join(", ")}: set all three. \`kv peer-certs\` issues the files` },
  ];
}

/** Checks that an auth key entry is either one key with its algorithm, or a key set. */
function findKeyError(key: AuthKeyConfig): string | null {
  const fields = ["keyId", "algorithm", "file", "jwksFile", "jwksUrl"] as const;
  const given = fields.filter((field) => field in key);
  const last = given.pop();
  if (last === "jwksFile" || last === "jwksUrl") {
    return given.length === 0 ? null : `${given.join(" and ")} can't be combined with ${last}`;
  }
  return key.algorithm !== undefined && key.file !== undefined
    ? null
    : "needs algorithm and file, or jwksFile alone, or jwksUrl alone";
}

/** An issuer's URL must use TLS, unless it's on loopback. */
const ISSUER_URL = /^(https:\/\/|http:\/\/(localhost|127\.\d+\.\d+\.\d+|\[::1\])(?=[:/]|$))/;

/** Validates a key set's URL. It must not contain a password, because settings are logged. */
function findUrlError({ jwksUrl }: AuthKeyConfig): string | null {
  if (jwksUrl === undefined) return null;
  const host = jwksUrl.split("/")[2] ?? "";
  if (ISSUER_URL.test(jwksUrl) && host !== "" && !host.includes("@")) return null;
  return "jwksUrl must be a URL such as https://id.example/keys, without a user or a password";
}

/** A valid sign-in host. It goes into the console's CSP header, where `*` and `;` are special. */
const SIGN_IN_HOST = /^[\w.:[\]-]+$/;

function findSignInError({ consoleClientId, audiences, issuer }: AuthKeyConfig): string | null {
  if (consoleClientId === undefined) return null;
  if (!audiences.includes(consoleClientId)) return "consoleClientId must be one of its audiences";
  const isUrl = ISSUER_URL.test(issuer) && SIGN_IN_HOST.test(URL.parse(issuer)?.host ?? "");
  return isUrl ? null : "consoleClientId needs an issuer such as https://id.example";
}

function authProblems({ auth }: Settings): Conflict[] {
  const problems: Conflict[] = [];
  for (const key of auth.keys) {
    const error = findKeyError(key) ?? findUrlError(key) ?? findSignInError(key);
    if (error === null) continue;
    problems.push({ paths: ["auth.keys"], message: `auth.keys: key "${key.name}": ${error}` });
  }
  const names = auth.keys.map((key) => key.name);
  const twice = names.find((name, i) => names.indexOf(name) !== i);
  if (twice !== undefined) {
    problems.push({ paths: ["auth.keys"], message: `auth.keys: two keys are named "${twice}"` });
  }
  if (auth.policiesFile === "" && auth.keys.every((key) => key.grants === "policies")) {
    problems.push({
      paths: ["auth.keys", "auth.policiesFile"],
      message: "auth.policiesFile: must be set unless a key has grants: trusted",
    });
  }
  return problems;
}

/** Returns all conflicts between the settings. */
export function findConflicts(config: Settings): readonly Conflict[] {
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
