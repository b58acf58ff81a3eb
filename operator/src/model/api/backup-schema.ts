/** Schemas of continuous backups: `spec.backup`, restores from an archive, and their status. */
import Type, { type TInteger, type TString } from "typebox";
import { hours } from "./encryption-schema.ts";
import { checked, flag, list, objectName, oneOf, text, time, whole } from "./fields.ts";

function matching(
  description: string,
  {
    pattern,
    message,
    ...rest
  }: { pattern: string; message: string; max: number; default?: string },
): TString {
  return text(description, { ...rest, rules: [{ rule: `self.matches('^${pattern}$')`, message }] });
}

const TIME = "[0-9]{4}(-[0-9]{2}){2}T[0-9:]{8}([.][0-9]+)?(Z|[-+][0-9]{2}:[0-9]{2})";
const BECH32 = "[02-9ac-hj-np-z]";
const SEGMENT = "[A-Za-z0-9_][-A-Za-z0-9_.=]*";

const s3 = Type.Object(
  {
    url: matching("Bucket and prefix. Each store needs a prefix of its own.", {
      max: 512,
      pattern: `s3://[a-z0-9][-a-z0-9_.]*(/${SEGMENT})*/?`,
      message: "must be a bucket and a prefix, such as s3://backups/shop",
    }),
    endpoint: Type.Optional(
      text("Address of the server. Left out: AWS.", {
        max: 512,
        rules: [
          {
            rule: "isURL(self) && self.matches('^https?://[^/?#@]+(/[^?#]*)?$')",
            message: "must be an http or https address without a user name",
          },
        ],
      }),
    ),
    region: Type.Optional(text("Region of the bucket.", { max: 64 })),
    pathStyle: Type.Optional(
      Type.Boolean({
        description: "Put the bucket into the path. Default: true with an `endpoint`.",
      }),
    ),
    credentialsSecret: Type.Optional(
      objectName(
        "Secret with `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and optionally " +
          "`AWS_SESSION_TOKEN`. Left out: the pod's identity, such as IRSA.",
      ),
    ),
    caConfigMap: Type.Optional(objectName("ConfigMap with the server's CA in its key `ca.crt`.")),
    serverSideEncryption: Type.Optional(
      oneOf("Encryption that each upload asks the server for. Left out: the bucket's default.", {
        values: ["AES256", "aws:kms", "aws:kms:dsse"],
      }),
    ),
    kmsKeyId: Type.Optional(text("ID, ARN or alias of the key for `aws:kms`.", { max: 2048 })),
  },
  {
    description: "An archive in an S3 bucket.",
    ...checked([
      {
        rule:
          "!has(self.kmsKeyId) || " +
          "(has(self.serverSideEncryption) && self.serverSideEncryption != 'AES256')",
        message: "kmsKeyId needs serverSideEncryption: aws:kms",
      },
    ]),
  },
);

const directory = Type.Object(
  {
    claimName: objectName("Name of the claim. More than one node needs `ReadWriteMany`."),
    path: matching("Directory within the volume. Each store needs its own.", {
      max: 512,
      pattern: `${SEGMENT}(/${SEGMENT})*`,
      message: "must be a directory within the volume, such as archives/shop",
    }),
  },
  { description: "An archive on a PersistentVolumeClaim." },
);

const location = { s3: Type.Optional(s3), persistentVolumeClaim: Type.Optional(directory) };

function schedule(preset: string): { schedule: TString; timeZone: TString } {
  return {
    schedule: matching("Cron expression with five fields.", {
      max: 128,
      default: preset,
      pattern: "[-0-9*,/]+( [-0-9*,/]+){2}( [-0-9A-Za-z*,/]+){2}",
      message: "must be five cron fields, without seconds: minute, hour, day, month and weekday",
    }),
    timeZone: matching("Time zone of the schedule.", {
      max: 64,
      default: "Etc/UTC",
      pattern: "[A-Z][-+A-Za-z0-9_/]*",
      message: "must be the name of a time zone, such as Europe/Berlin",
    }),
  };
}

export const backupSchema = Type.Object(
  {
    ...location,
    interval: matching("How often new writes are uploaded. A disaster loses about that much.", {
      max: 8,
      default: "5s",
      pattern: "([1-9][0-9]?s|[12][0-9][0-9]s|300s|[1-5]m)",
      message: "must be seconds or minutes from 1s to 5m",
    }),
    full: Type.Object(schedule("0 3 * * *"), { description: "Full backups." }),
    retention: Type.Object(
      {
        period: hours("How far back a restore can go.", { default: "336h" }),
        fullBackupsMin: whole("Full backups that are kept regardless of their age.", {
          min: 1,
          max: 1000,
          default: 3,
        }),
      },
      { description: "What the archive keeps." },
    ),
    test: Type.Object(
      { enabled: flag("Whether the operator creates it.", true), ...schedule("0 5 * * 0") },
      { description: "A CronJob that restores the archive to a temporary volume and checks it." },
    ),
    recoveryKeys: list(
      matching("An age recipient: X25519, or post-quantum.", {
        max: 1959,
        // Match a post-quantum key in two halves, since RE2 allows at most 1,000 repetitions.
        pattern: `age1(${BECH32}{58}|pq1${BECH32}{976}${BECH32}{976})`,
        message: "must be a public key that begins with age1, as `kv backup keygen` prints it",
      }),
      {
        description:
          "Public keys whose private keys can restore the archive without the key ring. Keep " +
          "the private keys outside of this Kubernetes cluster.",
        max: 8,
        default: [],
        unique: "value",
      },
    ),
  },
  {
    description:
      "Continuous backups. A new KVCluster without volumes restores this archive unless it is " +
      "empty. A change rolls the pods, except for `test`.",
    ...checked([
      {
        rule: "has(self.s3) != has(self.persistentVolumeClaim)",
        message: "give exactly one of s3 and persistentVolumeClaim",
      },
    ]),
  },
);

function count(description: string): TInteger {
  return Type.Integer({ description, minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
}

export const archiveRestoreSchema = Type.Object(
  {
    ...location,
    timeline: Type.Optional(
      text("The timeline to restore or follow. Needed if several could be meant.", { max: 64 }),
    ),
    toTime: Type.Optional(
      matching(
        "Restore the state at this time, or at an age such as `15m`, which counts back from the " +
          "creation of the KVCluster. Left out: the latest state.",
        {
          max: 64,
          pattern: `(${TIME}|([0-9]+[smhd])+)`,
          message:
            "must be a time with an offset, such as 2026-05-04T13:59:00Z, or an age such as 15m",
        },
      ),
    ),
    toRevision: Type.Optional(count("Restore the state after this revision.")),
    asOf: Type.Optional(
      matching(
        "Read a versioned bucket as it was before this time, without later deletes and " +
          "overwrites. `kv backup versions` shows when those began.",
        {
          max: 64,
          pattern: TIME,
          message: "must be a time with an offset, such as 2026-05-04T13:59:00Z",
        },
      ),
    ),
    ifEmpty: oneOf("`StartBlank` has no effect if `spec.backup` names another archive.", {
      values: ["Fail", "StartBlank"],
      default: "Fail",
    }),
    recoveryKeySecret: Type.Optional(
      objectName(
        "Secret with a private recovery key in its key `recovery-key`. Left out: " +
          "`NAME-recovery-key`, if it exists.",
      ),
    ),
    follow: flag("Be a standby: keep applying the archive, and start no nodes.", false),
    promote: Type.Optional(
      oneOf(
        "Starts a standby's nodes. `Planned` waits until the primary is demoted, and loses " +
          "nothing. `Forced` loses the writes that aren't archived. The annotation " +
          "`kvcluster.io/promote` does the same.",
        { values: ["Planned", "Forced"] },
      ),
    ),
  },
  {
    description: "A continuous backup. Without a location, it is that of `spec.backup`.",
    ...checked([
      {
        rule: "!has(self.s3) || !has(self.persistentVolumeClaim)",
        message: "give at most one of s3 and persistentVolumeClaim",
      },
      {
        rule:
          "[has(self.toTime), has(self.toRevision), self.follow, self.ifEmpty == 'StartBlank']" +
          ".filter(isSet, isSet).size() <= 1",
        message: "give at most one of toTime, toRevision, follow and ifEmpty: StartBlank",
      },
      {
        rule:
          "!has(self.asOf) || " +
          "!(has(self.persistentVolumeClaim) || self.follow || self.ifEmpty == 'StartBlank')",
        message: "asOf needs a bucket, and can't be combined with follow or ifEmpty: StartBlank",
      },
      { rule: "!has(self.promote) || self.follow", message: "promote needs follow: true" },
    ]),
  },
);

/** Size limits of the backup status. Longer lists and strings are truncated. */
export const backupLimits = { periods: 10, keys: 256, characters: 256 } as const;

function string(description: string): TString {
  return text(description, { min: 0, max: backupLimits.characters });
}

export const backupStatusSchema = Type.Object(
  {
    timeline: string("Identifies this store's history in the archive."),
    parent: Type.Optional(
      Type.Object(
        {
          timeline: string("The timeline that its data came from."),
          origin: string("How it began: restore, resume, promotion, snapshot, recovery or branch."),
          revision: count("The last revision that the two have in common."),
          time: time("When it began."),
        },
        { description: "Unset if the store began blank." },
      ),
    ),
    periods: list(
      Type.Object({
        from: time("Earliest time."),
        to: time("Latest time."),
        fromRevision: count("Earliest revision."),
        toRevision: count("Latest revision."),
      }),
      {
        description:
          "The last periods that can be restored, oldest first. The end of the current one is " +
          "updated every five minutes.",
        max: backupLimits.periods,
      },
    ),
    lastFullBackup: Type.Optional(time("Every shard has a full backup from this time or later.")),
    lastTest: Type.Optional(
      Type.Object(
        {
          time: time("When it ended."),
          durationSeconds: count("How long it took."),
          error: Type.Optional(string("Code of its error. Unset: it passed.")),
        },
        { description: "The last restore test." },
      ),
    ),
    keysNeeded: list(string("ID of the key."), {
      description: "Encryption keys that the archive needs. The operator doesn't delete them.",
      max: backupLimits.keys,
    }),
  },
  { description: "The archive of `spec.backup`, as the store last reported it." },
);

export const restoreStatusSchema = Type.Object(
  {
    mode: oneOf("`Blank`: the archive was empty. `Follow`: this is a standby.", {
      values: ["Blank", "Follow", "Restore"],
    }),
    request: string("Hash of the fields of the spec that the plan was made for."),
    plan: Type.Optional(text("The plan that all shards are restored with.", { max: 4096 })),
    timeline: Type.Optional(string("The timeline that is restored.")),
    shards: Type.Optional(count("Number of shards in the archive.")),
    lostSecondsMax: Type.Optional(
      count("A promotion lost the writes of at most this period before it. 0: none."),
    ),
    readOnlyReason: Type.Optional(
      string("Why the restored store began read-only. Removed once it accepts writes."),
    ),
    fenceError: Type.Optional(string("Why a promotion couldn't ask the old primary to stop.")),
  },
  { description: "What the operator found in the archive when it created the store." },
);
