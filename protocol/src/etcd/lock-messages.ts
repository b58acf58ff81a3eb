/** The messages of etcd's locks and elections (v3lock.proto, v3election.proto). */
import { header, KeyValue } from "./etcd-messages.ts";
import { bytes, int64, type MessageOf, message, nested } from "./message-codec.ts";

/** v3lockpb */
export const LockRequest = message({
  name: bytes(1),
  /** Whoever holds the lock renews it. */
  lease: int64(2),
});
export type LockRequest = MessageOf<typeof LockRequest>;

export const LockResponse = message({
  header,
  /** Exists for as long as the lock is held. */
  key: bytes(2),
});
export type LockResponse = MessageOf<typeof LockResponse>;

export const UnlockRequest = message({ key: bytes(1) });
export type UnlockRequest = MessageOf<typeof UnlockRequest>;
export const UnlockResponse = message({ header });
export type UnlockResponse = MessageOf<typeof UnlockResponse>;

/** v3electionpb */
export const CampaignRequest = message({ name: bytes(1), lease: int64(2), value: bytes(3) });
export type CampaignRequest = MessageOf<typeof CampaignRequest>;
export const CampaignResponse = message({ header, leader: nested(2, () => LeaderKey) });
export type CampaignResponse = MessageOf<typeof CampaignResponse>;

export const LeaderKey = message({
  name: bytes(1),
  key: bytes(2),
  /** At which the key was created: a later leader has another one. */
  rev: int64(3),
  lease: int64(4),
});
export type LeaderKey = MessageOf<typeof LeaderKey>;

export const LeaderRequest = message({ name: bytes(1) });
export type LeaderRequest = MessageOf<typeof LeaderRequest>;
export const LeaderResponse = message({ header, kv: nested(2, () => KeyValue) });
export type LeaderResponse = MessageOf<typeof LeaderResponse>;
export const ResignRequest = message({ leader: nested(1, () => LeaderKey) });
export const ResignResponse = message({ header });
export const ProclaimRequest = message({ leader: nested(1, () => LeaderKey), value: bytes(2) });
export const ProclaimResponse = message({ header });
