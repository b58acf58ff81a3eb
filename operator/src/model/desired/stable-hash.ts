/**
 * A hash of plain JSON that doesn't depend on the order of keys. It detects changes, but isn't
 * resistant to deliberate collisions.
 */

/** JSON with the keys of every object in order; `undefined` fields are left out. */
export function canonicalJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value ?? null);
  let fields = "";
  for (const name of Object.keys(value).sort()) {
    const inner: unknown = Reflect.get(value, name);
    if (inner !== undefined)
      fields += `${fields && ","}${JSON.stringify(name)}:${canonicalJson(inner)}`;
  }
  return `{${fields}}`;
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, "0");
}

/** Hashes a string to 16 hex digits: two 32-bit FNV-1a lanes with MurmurHash3's finalizer. */
export function hashText(text: string): string {
  let low = 0x811c9dc5;
  let high = 0x9e3779b9;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    low = Math.imul(low ^ unit, 0x01000193);
    high = Math.imul(high ^ unit, 0x85ebca6b);
  }
  return hex(mix(low ^ (high >>> 15))) + hex(mix(high ^ (low >>> 13)));
}

function mix(word: number): number {
  const once = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return twice ^ (twice >>> 16);
}

/** Hashes a plain JSON value, regardless of the order of its keys. */
export function stableHash(value: unknown): string {
  return hashText(canonicalJson(value));
}
