import { readMember } from "../../../node/src/storage/data-dir/member-files.ts";
import { realFiles } from "../../../node/src/storage/files.ts";
import { SegmentedLog } from "../../../node/src/storage/log/log.ts";

/** Opens the Raft log in the data directory of a stopped node. */
export function openLog(dataDir: string): SegmentedLog {
  const member = `${dataDir}/member`;
  return SegmentedLog.open(realFiles, `${member}/log`, {
    clusterId: readMember(realFiles, member).identity.clusterId,
    segmentBytes: 2 ** 26,
    zeroFillBytes: 2 ** 20,
    tailBytesMax: 0,
    random: Math.random,
    onNotice: () => undefined,
  });
}
