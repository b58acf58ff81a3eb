/** The largest sets of users and roles must fit the smallest pod, whose heap has 96 MiB. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import {
  type Directory,
  decodeDirectory,
  ENTRIES_MAX,
  encodeDirectory,
  GRANT_BYTES_MAX,
  GRANTS_MAX,
  PERMISSIONS_PER_ROLE_MAX,
  ROLES_PER_USER_MAX,
} from "../../service/users/directory.ts";
import { noPolicies } from "../policies/policies.ts";
import { findTenants } from "../policies/tenants.ts";
import { principalsOf } from "../tokens/verifier.ts";
import { Users } from "./credentials.ts";

setFlagsFromString("--expose-gc");
const collectGarbage: () => void = runInNewContext("gc");

interface Shape {
  readonly users: number;
  readonly roles: number;
  readonly permissions: number;
  readonly keyBytes: number;
}

/** Returns a directory in which each user has all roles, and a namespace of five bytes. */
function directoryWith(shape: Shape): Directory {
  const names = (length: number) => Array.from({ length }, (_, at) => `${at}`.padStart(4, "0"));
  const roles = names(shape.roles).map((name) => ({
    name,
    permissions: names(shape.permissions).map((key) => {
      const start = Buffer.from(`${name}${key}`.padEnd(shape.keyBytes, "k"));
      return { start, end: null, reads: true, writes: true };
    }),
  }));
  const users = names(shape.users).map((name) => ({
    name,
    passwordHashes: [`$scrypt$ln=14,r=8,p=1$${"a".repeat(22)}$${"a".repeat(43)}`],
    ignoresPasswords: false,
    roles: names(shape.roles),
    namespace: `${name}/`,
  }));
  return { revision: 1, users, roles };
}

const mostUsers: Shape = {
  users: ENTRIES_MAX,
  roles: 1,
  permissions: GRANTS_MAX / ENTRIES_MAX,
  keyBytes: GRANT_BYTES_MAX / GRANTS_MAX / 2 - 5,
};
const largestUser: Shape = {
  users: 1,
  roles: ROLES_PER_USER_MAX,
  permissions: PERMISSIONS_PER_ROLE_MAX,
  keyBytes: 20,
};

function usedBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

test("a shared role's permissions count against the limits once for each user", () => {
  for (const shape of [
    { ...mostUsers, permissions: mostUsers.permissions + 1, keyBytes: 8 },
    { ...mostUsers, keyBytes: mostUsers.keyBytes + 1 },
  ]) {
    assert.throws(() => encodeDirectory(directoryWith(shape)), { code: "TOO_MANY_USERS" });
  }
});

for (const [name, shape] of Object.entries({
  "most users": mostUsers,
  "largest user": largestUser,
})) {
  test(`a change takes little memory and time at the limits: ${name}`, (t) => {
    const directory = directoryWith(shape);
    const bytesBefore = usedBytes();
    const before = process.threadCpuUsage();
    const users = new Users(decodeDirectory(encodeDirectory(directory)));
    const principals = principalsOf({ keys: [], policies: noPolicies, users });
    assert.equal(findTenants(principals).length, shape.users);
    const { user, system } = process.threadCpuUsage(before);
    const [ms, mebibytes] = [(user + system) / 1000, (usedBytes() - bytesBefore) / 2 ** 20];
    t.diagnostic(`${Math.round(ms)} ms, ${Math.round(mebibytes)} MiB`);
    assert.equal(principals.flatMap(({ grants }) => grants).length, GRANTS_MAX);
    assert.equal(users.names.length, shape.users);
    assert.ok(ms < 1000 && mebibytes < 20, `${ms} ms, ${mebibytes} MiB`);
  });
}
