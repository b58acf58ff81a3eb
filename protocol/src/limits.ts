/** Default limits of the HTTP API. A node's configuration may set others; see its reference. */

/** The limits of a node with the default configuration. Sizes are in bytes. */
export const defaultLimits = {
  /** Bytes of a key after decoding. */
  keyBytesMax: 4096,
  /** Bytes of a value: 1.5 MiB, which Kubernetes expects of etcd. */
  valueBytesMax: 1_572_864,
  /** Puts and deletes in one batch. */
  batchOperationsMax: 128,
  /** Bytes of a JSON body; a batch's values are base64 in it. */
  bodyBytesMax: 4_194_304,
  /** Items of one list page. */
  pageItemsMax: 1000,
  /** Items of one list page without `limit`. */
  pageItemsDefault: 100,
  /** Bytes of keys and values of one list page; a page has at least one item. */
  pageBytesMax: 4_194_304,
  /** Keys counted beyond the page by `count=true`. */
  countMax: 1_000_000,
  /** Keys that one range delete may delete. */
  rangeDeleteKeysMax: 1_000_000,
  /** Leases of the whole cluster. */
  leasesMax: 100_000,
  /** Bytes of request line and headers. Holds a fully percent-encoded key and a token. */
  headerBytesMax: 32_768,
  /** Default and maximum request deadline. */
  requestDeadlineDefaultMs: 5000,
  requestDeadlineMaxMs: 60_000,
} as const;

/** A member's name: a DNS label. */
export const MEMBER_NAME_PATTERN: RegExp = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
