/** The entry file of a thread that computes one bcrypt hash, and then ends. */
import { parentPort, workerData } from "node:worker_threads";
import { hashSync } from "bcryptjs";
import type { BcryptTask } from "./bcrypt.ts";

if (parentPort === null) throw new Error("bcrypt-thread.ts must be started as a worker thread");

const { password, salt, cost, paddedCost }: BcryptTask = workerData;

function keyAt(atCost: number): string {
  const setting = `$2a$${String(atCost).padStart(2, "0")}$${salt}`;
  return hashSync(password, setting).slice(setting.length);
}

const key = keyAt(cost);
// Each of these hashes doubles the work that has been done so far.
for (let spent = cost; spent < paddedCost; spent += 1) keyAt(spent);
parentPort.postMessage(key);
