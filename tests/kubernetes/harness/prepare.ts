/** Starts Kubernetes and builds the images, once before all end-to-end tests. */
import { provideImages } from "./images.test-kit.ts";
import { Kube } from "./kube.test-kit.ts";
import { chooseProvider, reachKubernetes } from "./provider.test-kit.ts";

await reachKubernetes();
const kube = await Kube.connect();
try {
  const { node, operator } = await provideImages(kube);
  console.log(`Kubernetes (${chooseProvider()}) is up: KUBECONFIG=${process.env["KUBECONFIG"]}`);
  console.log(`Images: ${node} and ${operator}`);
} finally {
  kube.close();
}
