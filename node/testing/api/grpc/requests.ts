/** Requests with every field, as the codec wants them: tests name only what matters. */
import {
  type Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type WatchCreateRequest,
  type WatchRequest,
} from "@kvcluster/protocol/etcd";

export const bytes = (text: string): Uint8Array => Buffer.from(text);
const none = bytes("");

export const rangeOf = (key: string, more: Partial<RangeRequest> = {}): RangeRequest => ({
  key: bytes(key),
  rangeEnd: none,
  limit: 0n,
  revision: 0n,
  sortOrder: RangeRequest_SortOrder.NONE,
  sortTarget: RangeRequest_SortTarget.KEY,
  serializable: false,
  keysOnly: false,
  countOnly: false,
  minModRevision: 0n,
  maxModRevision: 0n,
  minCreateRevision: 0n,
  maxCreateRevision: 0n,
  ...more,
});

export const putOf = (key: string, value: string, more: Partial<PutRequest> = {}): PutRequest => ({
  key: bytes(key),
  value: bytes(value),
  lease: 0n,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
  ...more,
});

export const deleteOf = (key: string, rangeEnd = "", prevKv = false): DeleteRangeRequest => ({
  key: bytes(key),
  rangeEnd: bytes(rangeEnd),
  prevKv,
});

/** Whether the key was last changed at this revision; 0: it doesn't exist. */
export const changedAt = (key: string, revision: bigint): Compare => ({
  key: bytes(key),
  rangeEnd: none,
  result: Compare_CompareResult.EQUAL,
  target: Compare_CompareTarget.MOD,
  targetUnion: { $case: "modRevision", value: revision },
});

export const watchOf = (
  key: string,
  rangeEnd: string,
  more: Partial<WatchCreateRequest> = {},
): WatchRequest => ({
  requestUnion: {
    $case: "createRequest",
    value: {
      key: bytes(key),
      rangeEnd: bytes(rangeEnd),
      startRevision: 0n,
      progressNotify: false,
      filters: [],
      prevKv: false,
      watchId: 0n,
      fragment: false,
      ...more,
    },
  },
});
