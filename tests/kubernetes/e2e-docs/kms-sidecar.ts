/** The test KMS plugin as a sidecar. Takes the socket's path. All pods must have the same key. */
import { TestKms } from "../../../node/testing/crypto/kms-plugin.ts";

const [, , socket = ""] = process.argv;
await new TestKms({ after: () => {} }, { socket, key: Buffer.alloc(32, 1) }).start();
