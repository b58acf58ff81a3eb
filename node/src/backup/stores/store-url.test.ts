import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { parseStoreUrl } from "./store-url.ts";

test("the path of an archive URL is decoded, and extra slashes make no difference", () => {
  for (const [url, expected] of Object.entries({
    "file:///a%20b//c/": { path: "/a b/c" },
    "s3://b": { bucket: "b", prefix: "", pathStyle: null },
    "s3://b.c//x%20y/z/?pathStyle=false": { bucket: "b.c", prefix: "x y/z/", pathStyle: false },
    "s3://b/?endpoint=http://[::1]:9&region=auto": { endpoint: "http://[::1]:9", region: "auto" },
    "s3://b?asOf=1970-01-01T01:00:01+01:00": { asOfMs: 1000 },
  })) {
    assert.partialDeepStrictEqual(parseStoreUrl(url), expected);
  }
});

test("an invalid URL is rejected without quoting it", () => {
  for (const url of [
    ...["", "/hush", "https://hush", "file://hush/a", "file:hush", "file:///", "file:///a?hush"],
    ...["s3:///hush", "s3://id:hush@b", "s3://id:hush/x@b", "s3://hush:9000/b", "s3://b#hush"],
    ...["s3://b/%hush", "s3://b/a%2Fhush", "s3://b?hush", "s3://b?key=hush", "s3://b?caFile="],
    ...["s3://b?pathStyle=hush", "s3://b?region=a&region=hush", "s3://b?region=hush/"],
    ...["s3://b?endpoint=hush:9000", "s3://b?endpoint=http://id:hush@host"],
    ...["s3://b?asOf=hush", "s3://b?asOf=2026-02-30T00:00:00Z", "s3://b?asOf=2026-02-01T00:00"],
    ...["s3://b?serverSideEncryption=hush", "s3://b?serverSideEncryption=AES256&kmsKeyId=hush"],
  ]) {
    assert.throws(() => parseStoreUrl(url), { code: "ARCHIVE_URL_INVALID" }, url);
    assert.throws(
      () => parseStoreUrl(url),
      (error) => !inspect(error).includes("hush"),
    );
  }
});
