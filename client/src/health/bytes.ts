/** Formats byte sizes for people. */

export interface ByteUnit {
  readonly name: string;
  readonly bytes: number;
}

const byteUnits: readonly ByteUnit[] = ["KiB", "MiB", "GiB", "TiB"].map((name, at) => ({
  name,
  bytes: 1_024 ** (at + 1),
}));

/** Returns the unit in which a size has one to three digits. */
export function byteUnitOf(bytes: number): ByteUnit {
  return byteUnits.findLast((unit) => bytes >= 0.9995 * unit.bytes) ?? { name: "B", bytes: 1 };
}

/** Formats a size, such as `512 B` or `18.4 GiB`. */
export function formatBytes(bytes: number): string {
  const unit = byteUnitOf(bytes);
  const value = bytes / unit.bytes;
  return `${unit.bytes === 1 || value >= 99.95 ? value.toFixed(0) : value.toFixed(1)} ${unit.name}`;
}
