/** A gRPC server. It serves the methods that it's given, and gRPC reflection for them. */

export { GrpcServer } from "./grpc-server.ts";
