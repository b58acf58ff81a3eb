/** Builders of etcd requests that fill in every field, so that tests set only what matters. */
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

export function bytes(text: string): Uint8Array {
  return Buffer.from(text);
}

const none = bytes("");

export function rangeOf(key: string, more: Partial<RangeRequest> = {}): RangeRequest {
  return {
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
  };
}

export function putOf(key: string, value: string, more: Partial<PutRequest> = {}): PutRequest {
  return {
    key: bytes(key),
    value: bytes(value),
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
    ...more,
  };
}

export function deleteOf(key: string, rangeEnd = "", prevKv = false): DeleteRangeRequest {
  return {
    key: bytes(key),
    rangeEnd: bytes(rangeEnd),
    prevKv,
  };
}

/** Builds a comparison that the key last changed at `revision`. 0 means that it doesn't exist. */
export function changedAt(key: string, revision: bigint): Compare {
  return {
    key: bytes(key),
    rangeEnd: none,
    result: Compare_CompareResult.EQUAL,
    target: Compare_CompareTarget.MOD,
    targetUnion: { $case: "modRevision", value: revision },
  };
}

export function watchOf(
  key: string,
  rangeEnd: string,
  more: Partial<WatchCreateRequest> = {},
): WatchRequest {
  return {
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
  };
}
