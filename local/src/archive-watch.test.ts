import assert from "node:assert/strict";
import { test } from "node:test";
import { ArchiveWatch } from "./archive-watch.ts";

async function firstLineFor(code: string): Promise<string | undefined> {
  const problems = [{ task: "log", code, message: "why" }];
  const shards = [{ isEnabled: true, isListed: false, problems }];
  const lines: string[] = [];
  const parts = {
    client: { admin: { backupStatus: async () => ({ timeline: "a", shards }) } },
    directory: { record: { timeline: "a", archive: { url: "URL" } } },
    print: (line: string) => lines.push(line),
    signal: AbortSignal.abort(),
  };
  await new ArchiveWatch(parts as unknown as ConstructorParameters<typeof ArchiveWatch>[0]).start();
  return lines[0];
}

test("while a shard is still unavailable at startup, archiving is shown as starting, not as failing", async () => {
  assert.equal(await firstLineFor("SHARD_UNAVAILABLE"), "Archiving to URL is starting");
  assert.equal(await firstLineFor("ARCHIVE_FULL"), "Archiving to URL fails with ARCHIVE_FULL: why");
});
