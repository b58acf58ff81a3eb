/** Builds stored Kubernetes objects for tests. */
import assert from "node:assert/strict";
import { locate, StoredItem } from "../src/undo/stored-item.ts";

export interface Fields {
  readonly uid?: string;
  /** The paths of the owners, which are also their UIDs. */
  readonly owners?: readonly string[];
  readonly isTerminating?: boolean;
  readonly modRevision?: number;
  readonly metadata?: object;
  readonly spec?: object;
}

/** Returns the object that is stored at a path. By default, its UID is the path. */
export function itemAt(path: string, fields: Fields = {}): StoredItem {
  const location = locate(path);
  assert.ok(location !== null, path);
  const metadata = {
    name: location.name,
    uid: fields.uid ?? path,
    ownerReferences: fields.owners?.map((uid) => {
      return { kind: "Owner", name: uid.split("/").at(-1), uid, controller: true };
    }),
    deletionTimestamp: fields.isTerminating ? "2026-01-01T00:00:00Z" : undefined,
    ...fields.metadata,
  };
  const object = { apiVersion: "v1", kind: "Widget", metadata, spec: fields.spec };
  return new StoredItem(location, Buffer.from(JSON.stringify(object)), fields.modRevision ?? 5);
}
