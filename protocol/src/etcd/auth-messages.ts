/** The messages of etcd's Auth service that manage users and roles (rpc.proto, auth.proto). */
import { header } from "./etcd-messages.ts";
import {
  bool,
  bytes,
  choice,
  type MessageOf,
  message,
  nested,
  repeated,
  text,
} from "./message-codec.ts";

/** What a permission allows. */
export const Permission_Type = { READ: 0, WRITE: 1, READWRITE: 2 } as const;

/** A permission on a key or a range (`authpb.Permission`). */
export const Permission = message({
  permType: choice(1, Permission_Type),
  key: bytes(2),
  rangeEnd: bytes(3),
});
export type Permission = MessageOf<typeof Permission>;

/** The options of a new user (`authpb.UserAddOptions`). */
export const UserAddOptions = message({ noPassword: bool(1) });

/** Request of `Auth/AuthEnable`. */
export const AuthEnableRequest = message({});

/** Response of `Auth/AuthEnable`. */
export const AuthEnableResponse = message({ header });

/** Request of `Auth/AuthDisable`. */
export const AuthDisableRequest = message({});

/** Response of `Auth/AuthDisable`. */
export const AuthDisableResponse = message({ header });

/** Request of `Auth/UserAdd`. */
export const AuthUserAddRequest = message({
  name: text(1),
  password: text(2),
  options: nested(3, () => UserAddOptions),
  hashedPassword: text(4),
});

/** Response of `Auth/UserAdd`. */
export const AuthUserAddResponse = message({ header });

/** Request of `Auth/UserGet`. */
export const AuthUserGetRequest = message({ name: text(1) });

/** Response of `Auth/UserGet`. */
export const AuthUserGetResponse = message({ header, roles: repeated(text(2)) });

/** Request of `Auth/UserList`. */
export const AuthUserListRequest = message({});

/** Response of `Auth/UserList`. */
export const AuthUserListResponse = message({ header, users: repeated(text(2)) });

/** Request of `Auth/UserDelete`. */
export const AuthUserDeleteRequest = message({ name: text(1) });

/** Response of `Auth/UserDelete`. */
export const AuthUserDeleteResponse = message({ header });

/** Request of `Auth/UserChangePassword`. */
export const AuthUserChangePasswordRequest = message({
  name: text(1),
  password: text(2),
  hashedPassword: text(3),
});

/** Response of `Auth/UserChangePassword`. */
export const AuthUserChangePasswordResponse = message({ header });

/** Request of `Auth/UserGrantRole`. */
export const AuthUserGrantRoleRequest = message({ user: text(1), role: text(2) });

/** Response of `Auth/UserGrantRole`. */
export const AuthUserGrantRoleResponse = message({ header });

/** Request of `Auth/UserRevokeRole`. */
export const AuthUserRevokeRoleRequest = message({ name: text(1), role: text(2) });

/** Response of `Auth/UserRevokeRole`. */
export const AuthUserRevokeRoleResponse = message({ header });

/** Request of `Auth/RoleAdd`. */
export const AuthRoleAddRequest = message({ name: text(1) });

/** Response of `Auth/RoleAdd`. */
export const AuthRoleAddResponse = message({ header });

/** Request of `Auth/RoleGet`. */
export const AuthRoleGetRequest = message({ role: text(1) });

/** Response of `Auth/RoleGet`. */
export const AuthRoleGetResponse = message({ header, perm: repeated(nested(2, () => Permission)) });

/** Request of `Auth/RoleList`. */
export const AuthRoleListRequest = message({});

/** Response of `Auth/RoleList`. */
export const AuthRoleListResponse = message({ header, roles: repeated(text(2)) });

/** Request of `Auth/RoleDelete`. */
export const AuthRoleDeleteRequest = message({ role: text(1) });

/** Response of `Auth/RoleDelete`. */
export const AuthRoleDeleteResponse = message({ header });

/** Request of `Auth/RoleGrantPermission`. */
export const AuthRoleGrantPermissionRequest = message({
  name: text(1),
  perm: nested(2, () => Permission),
});

/** Response of `Auth/RoleGrantPermission`. */
export const AuthRoleGrantPermissionResponse = message({ header });

/** Request of `Auth/RoleRevokePermission`. */
export const AuthRoleRevokePermissionRequest = message({
  role: text(1),
  key: bytes(2),
  rangeEnd: bytes(3),
});

/** Response of `Auth/RoleRevokePermission`. */
export const AuthRoleRevokePermissionResponse = message({ header });
