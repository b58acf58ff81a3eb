/** Formats audit entries as lines of limited length: in several parts, or abbreviated. */
import { hash } from "node:crypto";
import { auditLine } from "@kvcluster/protocol";
import { type Actor, type AuditEntry, charsOf, type Identity } from "../../service/index.ts";

/** Maximum characters of keys in one line. Log collectors drop or cut very long lines. */
export const PART_CHARS_MAX = 65_536;
/** Maximum characters of all keys in an abbreviated entry. */
const ABBREVIATED_CHARS_MAX = 1024;
/** Maximum characters of one name or key in an abbreviated entry. */
export const NAME_CHARS_MAX = 256;

interface Part {
  readonly about: object;
  /** When an audit entry's lists are split across lines, the number of items on this line. */
  readonly items: number;
}

/** Splits an audit entry with long lists into several entries, which repeat the other fields. */
function* split(about: object, charsMax: number): Generator<Part> {
  const lists = Object.entries(about).filter(([, value]) => Array.isArray(value));
  const begin = (): Record<string, unknown[]> =>
    Object.fromEntries(lists.map(([field]) => [field, []]));
  let [part, items, chars] = [begin(), 0, 0];
  for (const [field, list] of lists) {
    for (const item of list) {
      const itemChars = charsOf(item);
      if (items > 0 && chars + itemChars > charsMax) {
        yield { about: { ...about, ...part }, items };
        [part, items, chars] = [begin(), 0, 0];
      }
      part[field]?.push(item);
      items += 1;
      chars += itemChars;
    }
  }
  yield { about: { ...about, ...part }, items };
}

/** Formats an entry in full. If it needs several lines, each has `part` and `parts`. */
export function completeLines(time: string, actor: Actor, entry: AuditEntry): readonly string[] {
  const { identity, address } = actor;
  const { action, about, outcome } = entry;
  const lineOf = (fields: object): string =>
    auditLine("request", {
      time,
      issuer: identity?.issuer,
      subject: identity?.subject,
      namespace: identity?.namespace,
      address,
      action,
      ...fields,
      outcome,
    });
  if (charsOf(about) <= PART_CHARS_MAX) return [lineOf(about)];
  const parts = [...split(about, PART_CHARS_MAX)];
  if (parts.length === 1) return [lineOf(about)];
  return parts.map((one, at) => lineOf({ ...one.about, part: at + 1, parts: parts.length }));
}

/** Cuts a long text, and marks it with an ellipsis. */
export function cut(text: string): string {
  return text.length <= NAME_CHARS_MAX ? text : `${text.slice(0, NAME_CHARS_MAX).toWellFormed()}…`;
}

/** Keeps the first keys of `about`, truncating long ones. `more` counts the omitted keys. */
export function abbreviate(about: object): object {
  const [first = { about, items: 0 }] = split(about, ABBREVIATED_CHARS_MAX);
  const items = Object.values(about).reduce(
    (sum: number, value) => sum + (Array.isArray(value) ? value.length : 0),
    0,
  );
  const text = JSON.stringify(first.about, (_, value) =>
    typeof value === "string" ? cut(value) : value,
  );
  return { ...JSON.parse(text), ...(items > first.items && { more: items - first.items }) };
}

/** Truncates a long name, and appends a hash so that names with the same start stay distinct. */
function cutName(name: string): string {
  return name.length <= NAME_CHARS_MAX ? name : `${cut(name)}${hash("sha256", name).slice(0, 16)}`;
}

/** The `issuer`, `subject` and `namespace` of a client as a JSON object of limited size. */
export type ClientName = string;

/** The name of all clients without a valid token. */
export const ANONYMOUS: ClientName = "{}";

const clientNames = new WeakMap<Identity, ClientName>();

export function clientNameOf({ identity }: Actor): ClientName {
  if (identity === null) return ANONYMOUS;
  let name = clientNames.get(identity);
  if (name === undefined) {
    const [issuer, subject] = [cutName(identity.issuer), cutName(identity.subject)];
    name = JSON.stringify({ issuer, subject, namespace: identity.namespace });
    clientNames.set(identity, name);
  }
  return name;
}
