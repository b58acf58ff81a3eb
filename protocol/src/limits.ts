/** Default limits of the HTTP API. A node's configuration may set others; see its reference. */

/** The limits of a node with the default configuration. Sizes are in bytes. */
export const defaultLimits = {
  /** Maximum size of a key after decoding, in bytes. */
  keyBytesMax: 4096,
  /** Maximum size of a value: 1.5 MiB, which Kubernetes expects of etcd. */
  valueBytesMax: 1_572_864,
  /** Maximum number of puts and deletes in one batch. */
  batchOperationsMax: 128,
  /** Maximum size of a JSON body, in which a batch's values are base64. */
  bodyBytesMax: 4_194_304,
  /** Maximum number of items in one list page. */
  pageItemsMax: 1000,
  /** Default number of items in one list page, if the request has no `limit`. */
  pageItemsDefault: 100,
  /** Maximum size of the keys and values of one list page. A page has at least one item. */
  pageBytesMax: 4_194_304,
  /** Maximum number of keys that `count=true` counts beyond the page. */
  countMax: 1_000_000,
  /** Maximum number of keys that one range delete may delete. */
  rangeDeleteKeysMax: 1_000_000,
  /** Maximum number of leases in the whole cluster. */
  leasesMax: 100_000,
  /** Maximum size of the request line and headers. A percent-encoded key and a token fit. */
  headerBytesMax: 32_768,
  /** Default and maximum request deadline. */
  requestDeadlineDefaultMs: 5000,
  requestDeadlineMaxMs: 60_000,
} as const;

/** A member's name: a DNS label. */
export const MEMBER_NAME_PATTERN: RegExp = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
