/** The query about access rules, as the URL encodes it. Pure. */
import type { AccessRules, Verb } from "@kvcluster/protocol";
import type { Tone } from "../../components/status-sentence.tsx";

export interface Question {
  /** The verb to query, or null to show all rules. */
  readonly verb: Verb | null;
  /** The key to query. Empty until the user types it. The `admin` verb needs none. */
  readonly key: string;
}

/** The available queries, each with the label of its button. */
export const questions: readonly (readonly [verb: Verb | null, title: string])[] = [
  [null, "All rules"],
  ["read", "Read"],
  ["write", "Write"],
  ["admin", "Administer"],
];

export function questionOf(query: URLSearchParams): Question {
  const verb = questions.find(([one]) => one === query.get("verb"))?.[0] ?? null;
  return { verb, key: query.get("key") ?? "" };
}

function isComplete({ verb, key }: Question): boolean {
  return verb === "admin" || (verb !== null && key !== "");
}

export function pathOf(question: Question): string {
  const { verb, key } = question;
  if (verb === null || !isComplete(question)) return "/v1/access/rules";
  return `/v1/access/rules?${new URLSearchParams(verb === "admin" ? { verb } : { verb, key })}`;
}

/** Parses an access query (who may do what to which key) back out of its API request path. */
export function questionIn(path: string): Question {
  return questionOf(new URL(path, "http://console").searchParams);
}

const deeds: Readonly<Record<Verb, (key: string) => string>> = {
  read: (key) => `reading ${key}`,
  write: (key) => `writing ${key}`,
  admin: () => "administering the cluster",
};

function count(policies: AccessRules["policies"], one: string, many: string): string {
  return policies.length === 1 ? `1 policy ${one}` : `${policies.length || "No"} policies ${many}`;
}

/** Returns the access page's headline: the permission query's result, or the worst problem. */
export function summarize(
  { policies }: AccessRules,
  question: Question,
): { readonly tone: Tone; readonly sentence: string } {
  const { verb, key } = question;
  if (verb !== null && isComplete(question)) {
    const live = policies.filter(({ warning }) => warning === undefined);
    const deed = deeds[verb](key);
    return { tone: "ok", sentence: `${count(live, "allows", "allow")} ${deed}` };
  }
  const dead = policies.filter(({ warning }) => warning !== undefined);
  if (dead.length > 0) {
    return { tone: "warn", sentence: count(dead, "matches no token", "match no token") };
  }
  const sentence =
    policies.length === 0
      ? "There are no policies: roles and tokens grant access"
      : `${count(policies, "controls", "control")} access`;
  return { tone: "ok", sentence };
}
