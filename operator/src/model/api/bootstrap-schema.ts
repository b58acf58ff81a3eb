/** Schema of `spec.bootstrap`: the initial data of a store. */
import Type from "typebox";
import { archiveRestoreSchema } from "./backup-schema.ts";
import { checked, objectName, text, whole } from "./fields.ts";

export const RESTORE_TIMEOUT_SECONDS = 21_600;

const claimFile = Type.Object(
  {
    claimName: objectName("Name of the claim, in the namespace of the KVCluster."),
    path: text("Path of the file within the volume.", {
      max: 1024,
      rules: [
        {
          rule: "!self.startsWith('/') && !self.contains('..')",
          message: "must be a path within the volume, such as backups/store.kvsnap",
        },
      ],
    }),
  },
  { description: "A file on a PersistentVolumeClaim." },
);

const webFile = Type.Object(
  {
    url: text("Address of the file. Everyone who can read the KVCluster can read it.", {
      max: 2048,
      rules: [
        {
          rule: "self.matches('^https?://[^/?#@[:space:]]+/[^[:space:]]*$')",
          message:
            "must be an http or https address without a user name: put credentials into the " +
            "Secret that authorization names",
        },
      ],
    }),
    authorization: Type.Optional(
      Type.Object(
        {
          secretKeyRef: Type.Object(
            {
              name: objectName("Name of a Secret in the namespace of the KVCluster."),
              key: text("Key in its data.", { max: 253 }),
            },
            { description: "Where the value is." },
          ),
        },
        { description: "Value of the `Authorization` header, such as `Bearer TOKEN`." },
      ),
    ),
  },
  { description: "A file on a web server." },
);

const restore = Type.Object(
  {
    persistentVolumeClaim: Type.Optional(claimFile),
    http: Type.Optional(webFile),
    archive: Type.Optional(archiveRestoreSchema),
    timeoutSeconds: whole("Time limit for the restore, including the download. Seconds.", {
      min: 60,
      max: 604_800,
      default: RESTORE_TIMEOUT_SECONDS,
    }),
  },
  {
    description:
      "A backup that the store begins with. A file needs the key ring of the cluster that it " +
      "came from, and no volume claims of an earlier cluster.",
    ...checked([
      {
        rule:
          "[has(self.persistentVolumeClaim), has(self.http), has(self.archive)]" +
          ".exists_one(isSet, isSet)",
        message: "give exactly one of persistentVolumeClaim, http and archive",
      },
    ]),
  },
);

export const bootstrapSchema = Type.Object(
  { restore: Type.Optional(restore) },
  {
    description:
      "Used only when the store is created. Afterwards it's ignored, and can be changed or " +
      "removed.",
  },
);
