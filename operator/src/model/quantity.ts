/**
 * Parses Kubernetes quantities ("500m", "1Gi", "1e3") exactly, so that two spellings of one amount
 * compare as equal (apimachinery, `resource.Quantity`).
 */

/** Powers of ten of the decimal suffixes. */
const decimalExponents: Readonly<Record<string, number>> = {
  n: -9,
  u: -6,
  m: -3,
  "": 0,
  k: 3,
  M: 6,
  G: 9,
  T: 12,
  P: 15,
  E: 18,
};
const binarySuffixes = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];

const PATTERN =
  /^([+-]?)(\d+(?:\.\d*)?|\.\d+)(?:([eE])([+-]?\d{1,2})|(Ki|Mi|Gi|Ti|Pi|Ei|[numkMGTPE]?))$/;

/** Amounts are counted in billionths, Kubernetes' finest unit. Smaller fractions are rounded up. */
const SCALE = 9;

/** Parses a quantity into billionths. Returns null if the text isn't a quantity. */
export function parseQuantity(text: string): bigint | null {
  const [, sign, digits, isExponent, exponent, suffix = ""] = PATTERN.exec(text) ?? [];
  if (digits === undefined) return null;
  const [whole = "", fraction = ""] = digits.split(".");
  const power = isExponent === undefined ? (decimalExponents[suffix] ?? 0) : Number(exponent);
  const binary = 1024n ** BigInt(binarySuffixes.indexOf(suffix) + 1);
  const unscaled = BigInt(`${whole}${fraction}` || "0") * binary;
  const shift = SCALE + power - fraction.length;
  const amount =
    shift >= 0 ? unscaled * 10n ** BigInt(shift) : divideUp(unscaled, 10n ** BigInt(-shift));
  return sign === "-" ? -amount : amount;
}

/** Divides and rounds toward positive infinity. BigInt's own division rounds toward zero. */
function divideUp(amount: bigint, divisor: bigint): bigint {
  return amount > 0n ? (amount + divisor - 1n) / divisor : amount / divisor;
}

/** Converts a memory or storage quantity to bytes. Returns null if the text isn't a quantity. */
export function bytesOf(text: string): number | null {
  const amount = parseQuantity(text);
  return amount === null ? null : Number(amount / 1_000_000_000n);
}

/**
 * Rounds a quantity up to thousandths, as the API server stores requests and limits
 * (SetDefaults_ResourceList). So 1.8626Ti comes back as another number of bytes.
 */
function asStored(amount: bigint): bigint {
  return divideUp(amount, 1_000_000n);
}

/** Compares two quantities as the API server stores them. Negative if a < b; null if invalid. */
export function compareQuantities(a: string, b: string): number | null {
  const [first, second] = [parseQuantity(a), parseQuantity(b)];
  if (first === null || second === null) return null;
  const [left, right] = [asStored(first), asStored(second)];
  return left < right ? -1 : left > right ? 1 : 0;
}
