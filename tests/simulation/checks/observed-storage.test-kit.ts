/** Wraps the real storage and reports its calls to the checks. It changes nothing. */
import type { IncomingSnapshot, SnapshotSink, Storage } from "../../../node/src/replica/index.ts";
import type { Network } from "../simulator/network.test-kit.ts";
import type { Coverage } from "./coverage.test-kit.ts";
import type { MemberChecker } from "./member-checker.test-kit.ts";
import { assertProperty } from "./violation.test-kit.ts";

export interface StorageObservers {
  readonly watch: MemberChecker;
  readonly coverage: Coverage;
  readonly network: Pick<Network, "damagedChunks">;
}

export function observeStorage(storage: Storage, observers: StorageObservers): Storage {
  const { watch, coverage } = observers;
  return {
    reader: storage.reader,
    append: (write, done) => {
      watch.writing(write);
      storage.append(write, () => {
        watch.wrote();
        done();
      });
    },
    apply: (index, done) => {
      storage.apply(index, (applied) => {
        watch.applied(applied);
        done(applied);
      });
    },
    readEntries: (...request) => {
      coverage.count("log reads for followers");
      storage.readEntries(...request);
    },
    saveLineage: (record) => storage.saveLineage(record),
    retainHistory: (revision) => storage.retainHistory(revision),
    hashAt: (index, done) => storage.hashAt(index, done),
    compactLog: (index, done) => {
      storage.compactLog(index, (compacted) => {
        coverage.count("log trims");
        watch.compacted(compacted.index);
        done(compacted);
      });
    },
    openSnapshot: (done, purpose) => {
      coverage.count("snapshots opened");
      storage.openSnapshot(done, purpose);
    },
    beginInstall: (metadata, done) => {
      storage.beginInstall(metadata, (sink) => done(observeSink(sink, metadata, observers)));
    },
    stats: () => storage.stats(),
    excess: () => storage.excess(),
  };
}

/** Checks that a snapshot is rejected only when its chunks were damaged on their way. */
function observeSink(
  sink: SnapshotSink,
  metadata: IncomingSnapshot["metadata"],
  { watch, coverage, network }: StorageObservers,
): SnapshotSink {
  let mayReject = false;
  return {
    write: (chunk, done) => {
      mayReject ||= network.damagedChunks.has(chunk);
      sink.write(chunk, (ok) => {
        assertProperty(ok || mayReject, "a whole snapshot is taken", () =>
          JSON.stringify(metadata),
        );
        done(ok);
      });
    },
    install: (done) => {
      sink.install((outcome) => {
        if (outcome !== null) {
          watch.installed(metadata);
          watch.installedState(outcome.summary);
          const hasDemoted = metadata.configuration.members.some(({ demoted }) => demoted);
          if (hasDemoted) coverage.count("snapshots installed beside a demoted member");
        }
        done(outcome);
      });
    },
    abort: () => {
      mayReject = true;
      sink.abort();
    },
  };
}
