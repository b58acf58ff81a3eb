/** The rows in which etcd's snapshots hold users and roles (auth.proto). */
import { Permission, UserAddOptions } from "./auth-messages.ts";
import { message, nested, repeated, text } from "./message-codec.ts";

/** A row of the bucket `authUsers` (`authpb.User`). `password` is a bcrypt hash. */
export const UserRecord = message({
  name: text(1),
  password: text(2),
  roles: repeated(text(3)),
  options: nested(4, () => UserAddOptions),
});

/** A row of the bucket `authRoles` (`authpb.Role`). */
export const RoleRecord = message({
  name: text(1),
  keyPermission: repeated(nested(2, () => Permission)),
});
