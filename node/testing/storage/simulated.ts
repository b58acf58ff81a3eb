// The entry point for simulations: the production log and state on a simulated disk.

export { SIMULATED_ROOT, SIMULATED_STORAGE, SimulatedDisk } from "./simulated-disk.ts";
export {
  openSimulatedStorage,
  type SimulatedStorage,
  steadyTime,
  type ThreadTime,
} from "./simulated-storage.ts";
