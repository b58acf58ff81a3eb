/** The messages of etcd's locks and elections (v3lock.proto, v3election.proto). */
import { header, KeyValue } from "./etcd-messages.ts";
import { bytes, int64, type MessageOf, message, nested } from "./message-codec.ts";

/** Request of `v3lockpb.Lock/Lock`. */
export const LockRequest = message({
  name: bytes(1),
  /** The lock's lease, which the holder must keep alive. */
  lease: int64(2),
});
export type LockRequest = MessageOf<typeof LockRequest>;

/** Response of `v3lockpb.Lock/Lock`. */
export const LockResponse = message({
  header,
  /** The key that exists for as long as the lock is held. */
  key: bytes(2),
});
export type LockResponse = MessageOf<typeof LockResponse>;

/** Request of `v3lockpb.Lock/Unlock`. */
export const UnlockRequest = message({ key: bytes(1) });
export type UnlockRequest = MessageOf<typeof UnlockRequest>;

/** Response of `v3lockpb.Lock/Unlock`. */
export const UnlockResponse = message({ header });
export type UnlockResponse = MessageOf<typeof UnlockResponse>;

/** Request of `v3electionpb.Election/Campaign`. */
export const CampaignRequest = message({ name: bytes(1), lease: int64(2), value: bytes(3) });
export type CampaignRequest = MessageOf<typeof CampaignRequest>;

/** Response of `v3electionpb.Election/Campaign`. */
export const CampaignResponse = message({ header, leader: nested(2, () => LeaderKey) });
export type CampaignResponse = MessageOf<typeof CampaignResponse>;

/** Identifies a leader's term of office in an election. */
export const LeaderKey = message({
  name: bytes(1),
  key: bytes(2),
  /** The create revision of the key, which differs for each leader. */
  rev: int64(3),
  lease: int64(4),
});
export type LeaderKey = MessageOf<typeof LeaderKey>;

/** Request of `v3electionpb.Election/Leader`. */
export const LeaderRequest = message({ name: bytes(1) });
export type LeaderRequest = MessageOf<typeof LeaderRequest>;

/** Response of `v3electionpb.Election/Leader`. */
export const LeaderResponse = message({ header, kv: nested(2, () => KeyValue) });
export type LeaderResponse = MessageOf<typeof LeaderResponse>;

/** Request of `v3electionpb.Election/Resign`. */
export const ResignRequest = message({ leader: nested(1, () => LeaderKey) });

/** Response of `v3electionpb.Election/Resign`. */
export const ResignResponse = message({ header });

/** Request of `v3electionpb.Election/Proclaim`. */
export const ProclaimRequest = message({ leader: nested(1, () => LeaderKey), value: bytes(2) });

/** Response of `v3electionpb.Election/Proclaim`. */
export const ProclaimResponse = message({ header });
