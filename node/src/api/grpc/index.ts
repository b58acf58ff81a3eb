/** A gRPC server for the methods that it's given, with reflection and etcd's JSON gateway. */

export { GrpcServer } from "./grpc-server.ts";
