/**
 * Tests that plain HTTP clients see no error while nodes restart gracefully.
 * tests/integration/ordinary-clients tests the same with curl, Go and Python.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { restartInTurn } from "../harness/ordinary-clients.test-kit.ts";
import {
  OrdinaryClient,
  viaAgent,
  viaFetch,
} from "../ordinary-clients/ordinary-client.test-kit.ts";
import { CertificateDirectory } from "../security/certificates.test-kit.ts";

const SMALL = 100;
/** A body size that is too large for the balancer to buffer, so it can't be retried. */
const LARGE = 300_000;

function assertNoFailure(restarts: number) {
  return async (cluster: TestCluster, t: TestContext) => {
    const clients = await restartInTurn(cluster, restarts, (target, prefix) =>
      [SMALL, LARGE].flatMap((valueBytes) => [
        OrdinaryClient.start(`${prefix}fetch-${valueBytes}`, viaFetch(target), { valueBytes }),
        OrdinaryClient.start(`${prefix}agent-${valueBytes}`, viaAgent(target), { valueBytes }),
      ]),
    );
    const requests = clients.reduce((sum, client) => sum + client.requests, 0);
    t.diagnostic(`${requests} requests, ${restarts} restarts`);
    const failures = clients.flatMap((client) => client.failures);
    assert.deepEqual(failures, []);
  };
}

test(
  "clients that send each request once see no error while nodes restart in turn",
  DEADLINE,
  onCluster(assertNoFailure(3)),
);

const files = await CertificateDirectory.make();
const ca = files.ca.cert;
setDefaultCACertificates([...getCACertificates("default"), ca]);

test(
  "clients that send each request once see no error during a rolling restart with TLS",
  DEADLINE,
  onCluster(assertNoFailure(1), { settings: files.settings, ca }),
);
