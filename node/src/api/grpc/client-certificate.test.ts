/** Tests which client certificates replace a token, and which only allow a connection. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { test } from "node:test";
import { StatusRequest, StatusResponse } from "@kvcluster/protocol/etcd";
import {
  type CertificatePair,
  createCa,
  issueCertificate,
  validForDays,
} from "../../../../local/src/index.ts";
import { TestCall } from "../../../testing/api/grpc/etcd.ts";
import { makeApi } from "../../../testing/api/http/api.ts";
import { etcdMethods } from "../etcd/index.ts";
import { statusCodes } from "../rpc/index.ts";
import { GrpcServer } from "./index.ts";

const day = validForDays(1);
const servers = await createCa("Servers", day);
const clients = await createCa("Clients", day);
const identities = await createCa("Identities", day);

function issue(from: CertificatePair): Promise<CertificatePair> {
  return issueCertificate(from, ["127.0.0.1"], day);
}

interface CaCerts {
  readonly ca?: string;
  readonly identityCa?: string;
}

/**
 * Makes a call with a certificate and without a token.
 * @returns whether it succeeded
 */
async function isServed(client: CertificatePair, caCerts: CaCerts): Promise<boolean> {
  await using api = await makeApi();
  const { service, limits, timeouts, tlsMode, logger: log, metrics } = api.setup;
  const { cert, key } = await issue(servers);
  const own = { cert, key: Buffer.from(key), ...caCerts };
  const certificate = { current: () => own, start: () => undefined };
  const shared = { service, limits, timeouts, tlsMode, metrics, log };
  const server = new GrpcServer({ methods: etcdMethods, ...shared, certificate });
  const session = connect(`https://${await server.listen("127.0.0.1", 0)}`, {
    ...client,
    ca: servers.cert,
  });
  await once(session, "connect");
  const headers = { ":method": "POST", "content-type": "application/grpc" };
  const path = "/etcdserverpb.Maintenance/Status";
  const stream = session.request({ ...headers, ":path": path });
  const call = new TestCall(stream, [StatusRequest, StatusResponse]);
  await call.send({}).end().next();
  const { status } = await call.ended;
  session.close();
  await server.close();
  return status === statusCodes.ok;
}

test("only certificates from the identity CAs can replace a token", async () => {
  const [visitor, known] = [await issue(clients), await issue(identities)];
  const both = { ca: clients.cert, identityCa: `${servers.cert}\n${identities.cert}` };
  assert.equal(await isServed(known, { identityCa: identities.cert }), true);
  assert.equal(await isServed(known, both), true);
  assert.equal(await isServed(visitor, both), false);
  assert.equal(await isServed(visitor, { ca: clients.cert }), false);
});
