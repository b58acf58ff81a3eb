/**
 * What the writer and the readers of the fixtures share. Each directory of fixtures/ has what one
 * release wrote. Its keys are public, and protect nothing.
 */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { KVStoreClient } from "@kvcluster/client";
import type { Contents } from "../archive/archive.test-kit.ts";
import type { PeerNetwork } from "../harness/cluster.test-kit.ts";

export const FIXTURES: string = join(import.meta.dirname, "fixtures");

export const USER = { name: "fixture", password: "not-a-secret-password" } as const;

/** The example key of age's specification, in which every byte is 0x42. */
export const RECOVERY_KEY: string = `AGE-SECRET-KEY-1${"GFPYYSJZ".repeat(6)}GFPQ4EGAEX\n`;

/** Returns a key ring with the keys `fake-1` to `fake-COUNT`, of which the last one is active. */
export function fakeKeyRing(count: number): object {
  const ids = Array.from({ length: count }, (_, at) => `fake-${at + 1}`);
  const keys = ids.map((id) => [id, btoa(`${id} is not a secret`.padEnd(32, "."))]);
  return { version: 1, id: "fake-ring", active: ids.at(-1), keys: Object.fromEntries(keys) };
}

/** What a store holds, as its API shows it. A later release may add fields. */
export interface StoreState {
  readonly revision: number;
  readonly contents: Contents;
  /** The revisions, the version and the lease of each key. */
  readonly records: readonly object[];
  readonly leases: readonly { id: string; ttlMs: number; keys: readonly string[] }[];
  readonly users: readonly object[];
  readonly roles: readonly object[];
}

/** The file expected.json of a store's fixture. */
export interface Expected {
  readonly latest: StoreState;
  /** An earlier state, which is still in the store's history. */
  readonly past: StoreState;
}

export async function readKeys(
  client: KVStoreClient,
  at: { readonly revision?: number } = {},
): Promise<Pick<StoreState, "contents" | "records"> & { readonly leaseIds: readonly string[] }> {
  const entries = await Array.fromAsync(client.list(at));
  return {
    contents: Object.fromEntries(entries.map((entry) => [entry.keyText(), entry.text()])),
    records: entries.map(({ createRevision, modRevision, version, lease }) => ({
      ...{ createRevision, modRevision, version },
      lease: lease ?? null,
    })),
    leaseIds: [...new Set(entries.flatMap(({ lease }) => lease || []))],
  };
}

export async function readState(client: KVStoreClient): Promise<StoreState> {
  const { contents, records, leaseIds } = await readKeys(client);
  const leases = await Promise.all(
    leaseIds.map(async (id) => {
      const { ttlMs, keys } = await client.leases.get(id);
      return { id, ttlMs, keys: keys.map((key) => Buffer.from(key).toString()).sort() };
    }),
  );
  const [{ revision } = { revision: 0 }] = await Array.fromAsync(client.pages({ limit: 1 }));
  const [users, roles] = [await client.admin.users(), await client.admin.roles()];
  return { revision, contents, records, leases, users, roles };
}

/**
 * Gives each node the peer address `NAME.invalid:5100`, whatever port it listens on. A data
 * directory has its peers' addresses, so they must be the same whenever it's started.
 */
export function fixedAddresses(directory: string): PeerNetwork {
  const preload = pathToFileURL(join(import.meta.dirname, "fixed-addresses.test-kit.ts"));
  return {
    lay: async (name, address) => {
      writeFileSync(join(directory, `${name}.invalid`), address);
      return `${name}.invalid:5100`;
    },
    environmentOf: () => ({
      NODE_OPTIONS: `--import=${preload}`,
      FIXTURE_DIRECTORY: directory,
    }),
  };
}

export function releases(): readonly string[] {
  return readdirSync(FIXTURES).filter((name) => /^\d/.test(name));
}

/**
 * Unpacks a fixture into a directory.
 * @returns the contents of its expected.json
 */
export function unpack<T>(release: string, fixture: string, directory: string): T {
  const file = join(FIXTURES, release, `${fixture}.tar.gz`);
  execFileSync("tar", ["-xzf", file, "--no-same-owner", "-C", directory]);
  return JSON.parse(readFileSync(join(directory, "expected.json"), "utf8"));
}
