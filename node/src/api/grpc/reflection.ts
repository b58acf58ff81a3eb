/** gRPC reflection, with which tools such as grpcurl learn the API. Any valid token may use it. */
import {
  describeApi,
  type FileDescriptor,
  ReflectionRequest,
  ReflectionResponse,
} from "@kvcluster/protocol/etcd-reflection";
import { GrpcError, type Methods, statusCodes, streaming } from "../rpc/index.ts";

const NAME_CHARS_MAX = 256;

/** Reports whether a file defines a symbol. Methods, fields and nested enums match by parent. */
function hasSymbol(file: FileDescriptor, symbol: string): boolean {
  return [...file.services, ...file.types, ...file.enums].some(({ name }) =>
    `${symbol}.`.startsWith(`${file.package}.${name}.`),
  );
}

function respond(
  { request }: ReflectionRequest,
  all: readonly FileDescriptor[],
): ReflectionResponse["response"] {
  if ((request?.value.length ?? 0) > NAME_CHARS_MAX) {
    throw new GrpcError(
      statusCodes.invalidArgument,
      `a name has at most ${NAME_CHARS_MAX} characters`,
    );
  }
  if (request?.$case === "services") {
    const services = all.flatMap((file) =>
      file.services.map(({ name }) => ({ name: `${file.package}.${name}` })),
    );
    return { $case: "services", value: { services } };
  }
  const found = all.find((file) =>
    request?.$case === "symbol" ? hasSymbol(file, request.value) : file.name === request?.value,
  );
  if (found === undefined) {
    return { $case: "failure", value: { code: statusCodes.notFound, text: "not found" } };
  }
  // A set's iterator also visits what is added meanwhile: the imports of imports.
  const files = new Set([found]);
  for (const { imports } of files) {
    for (const file of all) if (imports.includes(file.name)) files.add(file);
  }
  return { $case: "files", value: { files: [...files] } };
}

/** Adds the reflection methods, which describe the given methods. */
export function withReflection(methods: Methods): Methods {
  const files = describeApi(methods);
  const reflect = streaming(
    [ReflectionRequest, ReflectionResponse],
    async (requests, send, { service }) => {
      for await (const request of requests) {
        await service.scheduler.sends.run(() =>
          send({ request, response: respond(request, files) }),
        );
      }
    },
    {
      kind: "stream",
      access: "token",
      inNamespace: true,
      holds: "keys",
      streams: "both",
      isOpenEnded: true,
    },
  );
  return {
    ...methods,
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo": reflect,
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": reflect,
  };
}
