/**
 * Renewals and questions about leases that wait for the leader's response. All that come in one
 * turn of the loop go in one message. Both may be repeated without harm, so what a leader didn't
 * respond goes to the next one, until its deadline.
 */
import type { Input, NodeId, RaftStatus } from "../../raft/index.ts";
import type { Applied, LeaseAsk, PeerMessage, ReplicaSetup } from "../ports.ts";
import { NumberedQueue } from "../requests/numbered-queue.ts";
import type { PendingRequests } from "../requests/pending-requests.ts";
import { type LeaseCounts, ReplicaError, type ReplicaErrorCode } from "../service.ts";
import { LeaseKeeper, type LeaseKeeperPorts } from "./lessor.ts";

type LeaseRequest = Extract<PeerMessage, { readonly type: "leaseRequest" }>;
type LeaseResponse = Extract<PeerMessage, { readonly type: "leaseResponse" }>;

interface Waiter {
  readonly ask: LeaseAsk;
  readonly deadlineAtMs: number;
  readonly resolve: (remainingMs: number) => void;
  readonly reject: (error: ReplicaError) => void;
  isDone: boolean;
}

interface Asked {
  readonly waiters: readonly Waiter[];
}

export interface LeaseRequestPorts {
  readonly requestsMax: number;
  /** Requests count from here: the response to one of an earlier life must find nobody. */
  readonly origin: number;
  readonly keeper: LeaseKeeper;
  send(to: NodeId, message: PeerMessage): void;
  reaches(peer: NodeId): boolean;
}

/** A process that takes longer between two ticks was stopped. */
const PAUSE_TICKS = 10;

export function createLeases(
  { options, storage, transport, runtime, takesExpiry }: ReplicaSetup,
  core: Pick<LeaseKeeperPorts, "status" | "confirm" | "propose">,
): LeaseRequests {
  return new LeaseRequests({
    requestsMax: options.readsMax,
    origin: options.origin,
    keeper: new LeaseKeeper({
      ...core,
      takesExpiry,
      reader: storage.reader,
      pauseMs: PAUSE_TICKS * options.tickMs,
      monotonicMs: () => runtime.monotonicMs(),
    }),
    send: (to, message) => transport.send(to, message),
    reaches: (peer) => transport.reaches(peer),
  });
}

export class LeaseRequests implements PendingRequests {
  readonly #ports: LeaseRequestPorts;
  readonly #asked: NumberedQueue<Asked>;
  #joining: Waiter[] = [];
  #waiting = 0;
  /** Who was asked last, with the term. */
  #leader = "";
  #waitsForTick = false;

  constructor(ports: LeaseRequestPorts) {
    this.#ports = ports;
    this.#asked = new NumberedQueue(ports.origin);
  }

  get counts(): LeaseCounts {
    return this.#ports.keeper.counts;
  }

  /**
   * @returns what the lease has left at least, counted from this call, ms; 0: it doesn't exist
   * @throws ReplicaError OVERLOADED at the limit; DEADLINE_EXCEEDED
   */
  add(ask: LeaseAsk, deadlineAtMs: number): Promise<number> {
    const { requestsMax } = this.#ports;
    if (this.#waiting >= requestsMax) {
      const detail = `${this.#waiting} requests about leases wait on this node`;
      return Promise.reject(new ReplicaError("OVERLOADED", `${detail} (limit ${requestsMax})`));
    }
    this.#waiting += 1;
    return new Promise((resolve, reject) => {
      this.#joining.push({ ask, deadlineAtMs, resolve, reject, isDone: false });
    });
  }

  route({ id: self, leader, term }: RaftStatus): readonly Input[] {
    if (leader === null || this.#waitsForTick) return [];
    if (this.#leader !== `${leader}/${term}`) this.#askAgain();
    this.#leader = `${leader}/${term}`;
    if (this.#joining.length === 0) return [];
    if (leader !== self && !this.#ports.reaches(leader)) return [];
    const waiters = this.#joining;
    this.#joining = [];
    const requestId = this.#asked.push({ waiters });
    const asks = waiters.map(({ ask }) => ask);
    if (leader !== self) this.#ports.send(leader, { type: "leaseRequest", requestId, asks });
    else this.#respond(asks, (remainingMs) => this.responded({ requestId, remainingMs }));
    return [];
  }

  /** A request of another node, which takes this one for the leader. */
  receive(from: NodeId, { requestId, asks }: LeaseRequest): void {
    this.#respond(asks, (remainingMs) => {
      this.#ports.send(from, { type: "leaseResponse", requestId, remainingMs });
    });
  }

  /** @param response of whom this node took for the leader */
  responded({ requestId, remainingMs }: Omit<LeaseResponse, "type">): void {
    const asked = this.#asked.take(requestId);
    if (asked === undefined) return;
    if (remainingMs === null || remainingMs.length !== asked.waiters.length) {
      this.#join(asked.waiters);
      this.#waitsForTick = true;
      return;
    }
    for (const [at, waiter] of asked.waiters.entries()) {
      this.#end(waiter, () => waiter.resolve(remainingMs[at] ?? 0));
    }
  }

  tick(_status: RaftStatus, nowMs: number): void {
    this.#waitsForTick = false;
    this.#ports.keeper.tick();
    if (this.#waiting === 0) return;
    const detail = "no leader responded for the lease before the deadline";
    this.#each((waiter) => {
      if (waiter.deadlineAtMs <= nowMs) this.#reject(waiter, "DEADLINE_EXCEEDED", detail);
    });
    this.#joining = this.#joining.filter(({ isDone }) => !isDone);
  }

  abandon(code: ReplicaErrorCode, detail: string): void {
    this.#each((waiter) => this.#reject(waiter, code, detail));
    this.#joining = [];
    this.#asked.clear();
  }

  applied(applied: Applied): void {
    this.#ports.keeper.applied(applied);
  }

  /** A leader installs no snapshot. */
  replaced(): void {}

  /** The core knows nothing of these requests. */
  accepted(): void {}
  rejected(): void {}

  #respond(asks: readonly LeaseAsk[], done: (remainingMs: readonly number[] | null) => void): void {
    this.#ports.keeper.respond(asks).then(done, () => done(null));
  }

  #askAgain(): void {
    for (const { waiters } of this.#asked.values()) this.#join(waiters);
    this.#asked.clear();
  }

  #join(waiters: readonly Waiter[]): void {
    this.#joining.push(...waiters.filter(({ isDone }) => !isDone));
  }

  #each(visit: (waiter: Waiter) => void): void {
    this.#joining.forEach(visit);
    for (const { waiters } of this.#asked.values()) waiters.forEach(visit);
  }

  #reject(waiter: Waiter, code: ReplicaErrorCode, detail: string): void {
    this.#end(waiter, () => waiter.reject(new ReplicaError(code, detail)));
  }

  #end(waiter: Waiter, settle: () => void): void {
    if (waiter.isDone) return;
    waiter.isDone = true;
    this.#waiting -= 1;
    settle();
  }
}
