/** What is asked of the rules, as the address bar has it. Pure. */
import type { AccessRules, Verb } from "@kvcluster/protocol";
import type { Tone } from "../../components/status-sentence.tsx";

export interface Question {
  /** null: everything is shown. */
  readonly verb: Verb | null;
  /** Empty until the user has typed it; `admin` isn't bound to keys. */
  readonly key: string;
}

/** What can be asked, with its name on a button. */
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

/** The question of a path that `pathOf` has made. */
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

/** The response, or the worst news if nothing was asked. */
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
      ? "There are no policies: tokens carry their own grants"
      : `${count(policies, "controls", "control")} access`;
  return { tone: "ok", sentence };
}
