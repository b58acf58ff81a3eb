/** Schema of `spec.encryption`: where encryption keys come from, and when they are replaced. */
import Type, { type TString } from "typebox";
import { checked, objectName, text } from "./fields.ts";

export function hours(description: string, preset: { readonly default?: string } = {}): TString {
  return text(description, {
    ...preset,
    max: 16,
    rules: [
      {
        rule:
          "self.matches('^[1-9][0-9]{0,4}h$') && duration(self) >= duration('1h') && " +
          "duration(self) <= duration('87600h')",
        message: "must be a number of hours such as 2160h, from 1h to 87600h",
      },
    ],
  });
}

export const encryptionSchema = Type.Object(
  {
    secretName: Type.Optional(
      objectName(
        "Your Secret with the key ring in its key `key-ring.json`. Left out: the " +
          "operator generates `NAME-keyring`. Immutable; keys are rotated inside the Secret.",
      ),
    ),
    keyServiceSocket: Type.Optional(
      text(
        "Unix socket of a Kubernetes KMS v2 plugin, which decrypts the keys of the key ring. " +
          "`podTemplate` has to mount it in the pods. A change rolls the pods.",
        {
          max: 100,
          rules: [
            { rule: "self.startsWith('/')", message: "must be a path such as /run/kms/socket" },
          ],
        },
      ),
    ),
    rotateEvery: Type.Optional(
      hours(
        "How often the operator replaces the encryption key. Left out: never. Only for the key " +
          "ring that it has generated.",
      ),
    ),
    deleteOldKeysAfter: Type.Optional(
      hours(
        "How long the operator keeps a key that no node needs any more. Backups from before " +
          "can't be read without it. Left out: forever.",
      ),
    ),
  },
  {
    description: "Encryption of values at rest.",
    ...checked([
      {
        rule:
          "has(self.secretName) == has(oldSelf.secretName) && " +
          "(!has(self.secretName) || self.secretName == oldSelf.secretName)",
        message:
          "secretName is immutable, for stored values need its keys: put the former value back " +
          "and rotate keys inside that Secret",
      },
      {
        rule: "!has(self.rotateEvery) || !(has(self.secretName) || has(self.keyServiceSocket))",
        message:
          "the operator rotates only keys that it has made: take rotateEvery out, and rotate " +
          "the keys inside the Secret",
      },
      {
        rule: "!has(self.deleteOldKeysAfter) || has(self.rotateEvery)",
        message: "deleteOldKeysAfter needs rotateEvery",
      },
    ]),
  },
);
