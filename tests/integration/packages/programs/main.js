// An application on a server. It must end by itself.
import { KVStoreClient, mintToken } from "@kvcluster/client";
import exercise from "./exercise.cjs";

async function main({ KV_ENDPOINTS: endpoints, KV_TOKEN_FILE: tokenFile }) {
  const store = new KVStoreClient({ endpoints, auth: { tokenFile } });
  mintToken({ secret: new Uint8Array(32), subject: "shop", ttlSeconds: 1 });
  await (await store.snapshot()).body.toArray();
  process.stdout.write(await exercise(store));
}

void main(process.env);
