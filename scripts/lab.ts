/** The command of the test lab, a Kubernetes for Linux machines without a container engine. */
import { join } from "node:path";

export const LAB_COMMAND: string = join(import.meta.dirname, "../tests/kubernetes/lab/lab");
