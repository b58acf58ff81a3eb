/**
 * A simulated administrator. It reads the members from a node and moves the cluster towards the
 * desired number of voters, one step at a time, through the admin API. It keeps no state between
 * steps. It also makes random membership changes.
 */

import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { Member, MembershipChange, NodeId, RaftStatus } from "../../../node/src/raft/index.ts";
import type { AdminRequest } from "../../../node/src/replica/index.ts";
import type { Coverage } from "../checks/coverage.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { Machine } from "./machine.test-kit.ts";

export interface AdministratorOptions {
  readonly queue: EventQueue;
  readonly random: Random;
  readonly coverage: Coverage;
  readonly machines: readonly Machine[];
  readonly votersWanted: number;
  readonly churnEveryUs: number;
  readonly transferEveryUs: number;
  readonly failed: (error: unknown) => void;
}

const LOOK_EVERY_US = 150_000;
const DEADLINE_MS = 2_000;

export class Administrator {
  readonly #options: AdministratorOptions;
  #isBusy = false;
  #mayDisturb = true;
  #nextChurnUs = 0;
  #nextTransferUs = 0;

  constructor(options: AdministratorOptions) {
    this.#options = options;
    this.#plan();
    this.#observe();
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Sets whether random membership changes are allowed. If not, only repairs are made. */
  mayDisturb(may: boolean): void {
    this.#mayDisturb = may;
  }

  /** Returns the status with the latest committed membership that any running node knows of. */
  observe(): RaftStatus | null {
    let best: RaftStatus | null = null;
    for (const { nodeProcess } of this.#options.machines) {
      if (nodeProcess === null || !nodeProcess.isServing) continue;
      const status = nodeProcess.watch.status;
      if (status === null || status.configurationIndex > status.commitIndex) continue;
      if (status.configuration.members.length === 0) continue;
      if (best === null || status.configurationIndex > best.configurationIndex) best = status;
    }
    return best;
  }

  #observe(): void {
    this.#options.queue.schedule(LOOK_EVERY_US, () => {
      const seen = this.observe();
      if (seen !== null) this.#act(seen);
      this.#observe();
    });
  }

  #act(seen: RaftStatus): void {
    const { members } = seen.configuration;
    for (const machine of this.#options.machines) this.#follow(machine, members, seen);
    if (this.#isBusy) return;
    const lost = members.find((member) => this.#isLost(member));
    if (lost !== undefined) {
      this.#change({ type: "remove", nodeId: lost.id });
      return;
    }
    if (members.length < this.#options.votersWanted) this.#admitOne(members);
    // Remove members only while all machines are well, or the cluster could lose two at once.
    if (!this.#options.machines.every(({ isWell }) => isWell)) return;
    if (members.length > this.#options.votersWanted) this.#removeOne(members);
    else if (this.#mayDisturb) this.#disturb(members);
  }

  /** Wipes a machine whose member was removed, or makes it join if its member was added. */
  #follow(machine: Machine, members: readonly Member[], seen: RaftStatus): void {
    const member = members.find(({ name }) => name === machine.name);
    const { nodeId } = machine;
    if (nodeId !== null && seen.configurationIndex > nodeId && member?.id !== nodeId) {
      this.#options.coverage.count("removed members wiped");
      machine.wipe();
    }
    if (machine.state !== "blank" || member === undefined) return;
    if (machine.incarnation === member.incarnation) machine.join(member.id, members);
  }

  /** Reports whether a member's disk is lost or unusable, so that it must be replaced. */
  #isLost({ id, incarnation, name }: Member): boolean {
    const machine = this.#options.machines.find((candidate) => candidate.name === name);
    if (machine === undefined) return true;
    return (
      machine.incarnation !== incarnation || (machine.state === "rejected" && machine.nodeId === id)
    );
  }

  #admitOne(members: readonly Member[]): void {
    const { machines, random } = this.#options;
    const known = new Set(members.map(({ name }) => name));
    const spare = machines.filter(({ state, name }) => state === "blank" && !known.has(name));
    if (spare.length === 0) return;
    this.#change({ type: "addLearner", ...random.pick(spare).description });
  }

  #removeOne(members: readonly Member[]): void {
    this.#change({ type: "remove", nodeId: this.#options.random.pick(members).id });
  }

  #disturb(members: readonly Member[]): void {
    const { queue, random, churnEveryUs, transferEveryUs } = this.#options;
    if (transferEveryUs > 0 && queue.nowUs >= this.#nextTransferUs) {
      this.#plan();
      const target: NodeId | null = random.chance(0.5) ? null : random.pick(members).id;
      this.#request({ type: "transferLeadership", target });
      return;
    }
    if (churnEveryUs === 0 || queue.nowUs < this.#nextChurnUs) return;
    this.#plan();
    const member = random.pick(members);
    const kind = random.next();
    if (kind < 0.4) this.#change({ type: "remove", nodeId: member.id });
    else if (kind < 0.75) this.#change({ type: "demote", nodeId: member.id });
    else if (kind < 0.85) this.#change({ type: "promote", nodeId: member.id });
    else this.#readdress(member);
  }

  #readdress({ id, peerAddress }: Member): void {
    const clientAddress = `http://${peerAddress}/${this.#options.queue.nowUs}`;
    this.#change({ type: "updateAddresses", nodeId: id, peerAddress, clientAddress });
  }

  #change(change: MembershipChange): void {
    this.#request({ type: "changeMembership", change });
  }

  #request(request: AdminRequest): void {
    const { machines, random, coverage, failed } = this.#options;
    const nodeProcesses = machines.flatMap(({ nodeProcess }) =>
      nodeProcess?.isServing === true ? [nodeProcess] : [],
    );
    if (nodeProcesses.length === 0) return;
    const nodeProcess = random.pick(nodeProcesses);
    const what = request.type === "changeMembership" ? request.change.type : "transfer";
    this.#isBusy = true;
    const end = (outcome: string): void => {
      coverage.count(`admin ${what} ${outcome}`);
      this.#isBusy = false;
    };
    nodeProcess.onEnd(() => {
      this.#isBusy = false;
    });
    nodeProcess.run(() => {
      const { replica } = nodeProcess;
      if (replica === null) return;
      const response = replica.admin(request, replica.deadline(DEADLINE_MS)).then(
        () => end("done"),
        (error: unknown) => end(reasonOf(error)),
      );
      response.catch(failed);
    });
  }

  #plan(): void {
    const { queue, random, churnEveryUs, transferEveryUs } = this.#options;
    if (queue.nowUs >= this.#nextChurnUs) {
      this.#nextChurnUs = queue.nowUs + random.exponential(churnEveryUs);
    }
    if (queue.nowUs >= this.#nextTransferUs) {
      this.#nextTransferUs = queue.nowUs + random.exponential(transferEveryUs);
    }
  }
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error) || !("code" in error)) throw error;
  const reason = "reason" in error && error.reason !== null ? ` ${String(error.reason)}` : "";
  return `${String(error.code)}${reason}`;
}
