/**
 * Injects faults, like Jepsen's nemesis. It starts one at a time, but several may be active. It
 * heals every fault except disk damage, which it limits to one member at a time.
 */

import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { CommittedLog } from "../checks/committed-log.test-kit.ts";
import type { Coverage } from "../checks/coverage.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { Administrator } from "./administrator.test-kit.ts";
import type { Machine } from "./machine.test-kit.ts";
import type { Network } from "./network.test-kit.ts";
import type { FaultName, Scenario } from "./scenario.test-kit.ts";
import type { Trace } from "./trace.test-kit.ts";

export interface NemesisOptions {
  readonly queue: EventQueue;
  readonly random: Random;
  readonly coverage: Coverage;
  readonly trace: Trace;
  readonly machines: readonly Machine[];
  readonly network: Network;
  readonly administrator: Administrator;
  readonly log: Pick<CommittedLog, "configuration">;
  readonly scenario: Scenario;
}

const HOUR_MS = 3_600_000;
const REVIVE_EVERY_US = 100_000;
/** The chance of a restart at each check, so that a process is down for 1.5 s on average. */
const REVIVE_CHANCE = 1 / 15;

export class Nemesis {
  readonly #options: NemesisOptions;
  #isOn = true;
  #isRetired = false;
  #stayDown: ReadonlySet<Machine> = new Set();

  constructor(options: NemesisOptions) {
    this.#options = options;
    if (options.scenario.faults.length > 0) this.#wait();
    this.#revive();
  }

  /** Stops injecting new faults. Active faults remain until they're healed. */
  stop(): void {
    this.#isOn = false;
  }

  /** Ends every pause, partition and stall, and restarts the machines that are down. */
  heal(stayDown: ReadonlySet<Machine>): void {
    this.#stayDown = stayDown;
    this.#options.network.heal();
    for (const machine of this.#options.machines) {
      machine.disk.heal();
      machine.resume();
      if (machine.hasRot) machine.wipe();
      if (stayDown.has(machine)) machine.crash();
      else machine.start();
    }
  }

  /** Stops injecting faults, and leaves restarting crashed processes to the caller. */
  retire(): void {
    this.#isRetired = true;
  }

  #wait(): void {
    const { queue, random, scenario } = this.#options;
    queue.schedule(random.exponential(scenario.faultEveryUs), () => {
      if (!this.#isOn) return;
      this.#begin(random.pick(scenario.faults));
      this.#wait();
    });
  }

  /** Restarts ended processes, as a supervisor would. */
  #revive(): void {
    const { queue, random, machines } = this.#options;
    queue.schedule(REVIVE_EVERY_US, () => {
      if (this.#isRetired) return;
      for (const machine of machines) {
        const mayStart = machine.state === "down" && !this.#stayDown.has(machine);
        if (!mayStart || !random.chance(REVIVE_CHANCE)) continue;
        machine.disk.heal();
        machine.start();
      }
      this.#revive();
    });
  }

  #begin(fault: FaultName): void {
    const { random, machines, trace, queue } = this.#options;
    const up = machines.filter(({ state }) => state === "up");
    if (up.length === 0) return;
    const machine = random.pick(up);
    if (!this.#execute(fault, machine, up)) return;
    trace.record({ atUs: queue.nowUs, who: "nemesis", what: fault, details: [machine.name] });
    this.#options.coverage.count(`fault ${fault}`);
  }

  /**
   * Injects one fault.
   * @returns whether it had any effect
   */
  #execute(fault: FaultName, machine: Machine, up: readonly Machine[]): boolean {
    switch (fault) {
      case "crash":
        machine.crash();
        return true;
      case "crashAll":
        for (const each of up) each.crash();
        return true;
      case "pause":
        return this.#pause(machine);
      case "isolate":
        return this.#isolate(this.#leaderOr(machine), 3_000_000);
      case "cutOff":
        return this.#isolate(machine, 12_000_000);
      case "split":
        return this.#split();
      case "oneWay":
        return this.#oneWay(this.#leaderOr(machine));
      case "slowLinks":
        return this.#slowLinks(machine);
      case "storm":
        return this.#storm();
      case "clockJump":
        machine.jumpClock(this.#options.random.integer(-HOUR_MS, HOUR_MS));
        return true;
      default:
        return this.#harmDisk(fault, machine);
    }
  }

  #harmDisk(fault: FaultName, machine: Machine): boolean {
    const { random } = this.#options;
    switch (fault) {
      case "stall":
        machine.disk.stall(random.exponential(1_000_000), random.pick([null, "log", "state"]));
        return true;
      case "slowDisk":
        machine.disk.slowDown(random.integer(5, 50), random.exponential(2_000_000));
        return true;
      case "crashAtWrite":
        machine.doomed();
        machine.disk.crashAfter(random.integer(1, 6));
        return true;
      case "failedSync":
        machine.doomed();
        machine.disk.failNextSync();
        return true;
      case "fullDisk":
        machine.doomed();
        machine.disk.fill(random.integer(0, 20_000));
        return true;
      case "flipBit":
      case "misdirect":
      case "loseVolume":
      case "corruptState":
        return this.#mayLoseOne(machine) && this.#damage(fault, machine);
      default:
        return false;
    }
  }

  #pause(machine: Machine): boolean {
    const { queue, random } = this.#options;
    const { nodeProcess } = machine;
    if (nodeProcess === null || nodeProcess.isPaused) return false;
    machine.pause();
    queue.schedule(random.exponential(800_000), () => nodeProcess.resume());
    return true;
  }

  #leaderOr(machine: Machine): Machine {
    const { machines, random } = this.#options;
    const leads = machines.filter(
      ({ nodeProcess }) => nodeProcess?.watch.status?.role === "leader",
    );
    return leads.length > 0 && random.chance(0.6) ? random.pick(leads) : machine;
  }

  #isolate(machine: Machine, meanUs: number): boolean {
    const others = this.#options.machines.filter((other) => other !== machine);
    return this.#cut([machine], others, { meanUs, bothWays: true });
  }

  #split(): boolean {
    const { machines, random } = this.#options;
    const shuffled = random.shuffle(machines);
    const size = random.integer(1, shuffled.length - 1);
    const sides = [shuffled.slice(0, size), shuffled.slice(size)] as const;
    return this.#cut(sides[0], sides[1], { meanUs: 2_000_000, bothWays: true });
  }

  /** Blocks either the incoming or the outgoing messages of a machine, for all or some peers. */
  #oneWay(machine: Machine): boolean {
    const { machines, random } = this.#options;
    const others = machines.filter((other) => other !== machine && random.chance(0.8));
    const how = { meanUs: 2_000_000, bothWays: false };
    return random.chance(0.5)
      ? this.#cut([machine], others, how)
      : this.#cut(others, [machine], how);
  }

  #cut(
    from: readonly Machine[],
    to: readonly Machine[],
    { meanUs, bothWays }: { readonly meanUs: number; readonly bothWays: boolean },
  ): boolean {
    const { network, queue, random } = this.#options;
    const pairs = from.flatMap((one) =>
      to.flatMap((other) => {
        const there = [one.name, other.name] as const;
        return bothWays ? [there, [other.name, one.name] as const] : [there];
      }),
    );
    for (const [a, b] of pairs) network.block(a, b);
    queue.schedule(random.exponential(meanUs), () => {
      for (const [a, b] of pairs) network.unblock(a, b);
    });
    return pairs.length > 0;
  }

  /** Delays most of a machine's links, each direction by itself. */
  #slowLinks({ name }: Machine): boolean {
    const { machines, network, queue, random } = this.#options;
    const [lagUs, forUs] = [random.pick([30_000, 120_000, 400_000]), random.exponential(2_000_000)];
    const links = machines.flatMap((other) => [
      { from: name, to: other.name },
      { from: other.name, to: name },
    ]);
    for (const { from, to } of links.filter(() => random.chance(0.7))) {
      network.slowDown(from, to, lagUs);
      queue.schedule(forUs, () => network.slowDown(from, to, 0));
    }
    return true;
  }

  #storm(): boolean {
    const { network, queue, random, scenario } = this.#options;
    const { loss, latencyUs } = scenario.conditions;
    network.conditions.loss = Math.max(loss, random.between(0.2, 0.6));
    network.conditions.latencyUs = latencyUs * random.integer(2, 40);
    queue.schedule(random.exponential(1_500_000), () => {
      if (this.#isOn) Object.assign(network.conditions, { loss, latencyUs });
    });
    return true;
  }

  /** Reports whether a fault may destroy this voter's data without endangering the quorum. */
  #mayLoseOne(machine: Machine): boolean {
    const { machines, administrator, log, scenario } = this.#options;
    const { members } = log.configuration;
    if (machine.nodeId === null || administrator.isBusy) return false;
    const voters = members.filter(({ role }) => role === "voter");
    // If membership changes run, require a fourth voter, since a removal may still be pending.
    const votersMin = scenario.churnEveryUs > 0 ? 4 : 3;
    const bearers = machines.filter(({ nodeId }) => members.some(({ id }) => id === nodeId));
    const areAllWell = bearers.length === members.length && machines.every((m) => m.isWell);
    return voters.length >= votersMin && areAllWell;
  }

  #damage(fault: FaultName, machine: Machine): boolean {
    if (fault === "loseVolume") {
      machine.wipe();
      return true;
    }
    machine.damaged();
    if (fault === "flipBit") machine.disk.flipBit();
    if (fault === "misdirect") machine.disk.misdirectNextWrite();
    // Corrupt a database row without a crash, because a running node must detect that itself.
    if (fault === "corruptState") return machine.disk.corruptState();
    const { queue, random } = this.#options;
    // Crashes the machine soon, so that the restart reads the damaged data.
    queue.schedule(random.exponential(1_000_000), () => machine.crash());
    return true;
  }
}
