/**
 * Adds continuous backups to a simulation: the shipped archiver on every node, a faulty bucket,
 * and an administrator who rotates keys, requests full backups and demotes the store.
 */
import { posix } from "node:path";
import type {
  Archiver,
  ArchiverOptions,
  BackupAction,
  Destination,
} from "../../../node/src/archive/index.ts";
import { directoryOf, type LogRange, segmentName } from "../../../node/src/archive/names.ts";
import { mergeRanges, rangeAt } from "../../../node/src/archive/periods.ts";
import {
  Deadline,
  type ReplicaService,
  type Runtime,
  type Storage,
  tolerate,
} from "../../../node/src/replica/index.ts";
import { assertProperty, Violation } from "../checks/violation.test-kit.ts";
import type { NodeProcess } from "../simulator/process.test-kit.ts";
import { Auditor } from "./auditor.test-kit.ts";
import { Bucket, LATE_US_MAX, type Surroundings } from "./bucket.test-kit.ts";
import { MemberKeys, seal, unseal } from "./keys.test-kit.ts";
import { PROPERTIES, type Truth } from "./restores.test-kit.ts";

const CATCH_UP_US = 60_000_000;

/** The state of a member that survives its restarts. */
interface Member {
  readonly keys: MemberKeys;
  /** The last log index that the member has dropped, due to its log size limit or a snapshot. */
  lostIndex: number;
}

interface Node {
  readonly nodeProcess: NodeProcess;
  readonly shard: number;
  readonly archiver: Archiver;
  readonly replica: ReplicaService;
}

/** The options with which a simulated node takes continuous backups, and a start callback. */
export interface ArchivedNode {
  readonly setup: {
    readonly keys: MemberKeys;
    readonly storage: Storage;
    readonly isArchived: true;
  };
  start(replica: ReplicaService): void;
}

export class Archiving {
  readonly logBytesMax: number;
  readonly #world: Surroundings;
  readonly #truth: () => Truth;
  readonly #bucket: Bucket;
  readonly #options: ArchiverOptions;
  readonly #ring: string[];
  readonly #members = new Map<string, Member>();
  /** The simulated nodes, by host name. */
  readonly #nodes = new Map<string, Node>();
  /** The ranges of entries that a leader couldn't archive, because its log no longer had them. */
  readonly #gaps: { readonly shard: number; readonly first: number; readonly last: number }[] = [];
  #auditor: Auditor | null = null;
  #auditAtUs = 0;
  #demoteAtUs = Number.POSITIVE_INFINITY;
  #hasFullSchedule = true;

  /**
   * Adds backups to a run.
   * @param hasKeys whether to rotate encryption keys (not with shards)
   */
  constructor(world: Surroundings, truth: () => Truth, hasKeys: boolean) {
    const random = world.random.fork("archive");
    this.#world = { ...world, random };
    this.#truth = truth;
    this.#bucket = new Bucket(this.#world);
    this.#ring = hasKeys ? ["k1"] : [];
    this.logBytesMax = random.pick([2 * world.scenario.segmentBytes, 2 ** 30]);
    this.#options = {
      intervalMs: random.pick([100, 400]),
      objectBytes: random.pick([2048, 16_384, 65_536]),
      checkpointMs: random.pick([500, 1500]),
      scanMs: 2000,
      fullEntriesMax: random.pick([300, 1e6]),
      retentionMs: random.pick([1000, 5000, 1e9]),
      fullBackupsMin: random.integer(1, 3),
      graceMs: 4000,
      name: "",
      namespace: "",
    };
  }

  /** Simulates the encryption of a client's value, as any of the nodes might do it. */
  seal(value: Uint8Array): Uint8Array {
    const key = this.#leaders()[0]?.replica.status().state.settings.sealingKey;
    return seal(key?.id ?? "k1", value);
  }

  attach(nodeProcess: NodeProcess, clusterId: string, inner: Storage): ArchivedNode {
    const name = `${clusterId}/${nodeProcess.nodeId}`;
    const member = this.#members.get(name) ?? { keys: new MemberKeys(this.#ring), lostIndex: 0 };
    this.#members.set(name, member);
    member.keys.sealingId = "";
    const storage: Storage = {
      ...inner,
      compactLog: (index, done) => {
        member.lostIndex = Math.max(member.lostIndex, inner.excess().logIndex);
        inner.compactLog(index, done);
      },
      beginInstall: (metadata, done) => {
        member.lostIndex = Math.max(member.lostIndex, metadata.index);
        inner.beginInstall(metadata, done);
      },
    };
    return {
      setup: { keys: member.keys, storage, isArchived: true },
      start: (replica) => this.#start({ nodeProcess, replica, clusterId }, member, storage),
    };
  }

  beginFaults(): void {
    const { queue, random, scenario } = this.#world;
    this.#bucket.isFaulty = true;
    this.#hasFullSchedule = true;
    if (this.#world.coverage.get("demotions archived") === 0 && random.chance(0.5))
      this.#demoteAtUs = queue.nowUs + random.between(0.6, 1) * scenario.safetyUs;
  }

  get isDue(): boolean {
    return this.#world.queue.nowUs >= this.#auditAtUs;
  }

  /** Checks some restore points of the backup archive, and runs any admin action that is due. */
  async step(): Promise<void> {
    const { queue, random } = this.#world;
    const { isFaulty } = this.#bucket;
    this.#auditAtUs = queue.nowUs + random.exponential(isFaulty ? 400_000 : 1_000_000);
    const isDemoting = queue.nowUs >= this.#demoteAtUs;
    await this.#audit.checkSomePoints();
    if (isDemoting && (await this.#audit.checkDemotion()))
      this.#demoteAtUs = Number.POSITIVE_INFINITY;
    for (const node of this.#leaders()) {
      if (node === undefined) continue;
      if (this.#isDemoted(node.shard) !== isDemoting)
        this.#execute(node, isDemoting ? "demote" : "promote");
      if (isFaulty && random.chance(0.1)) this.#execute(node, "full");
    }
    if (!isFaulty) return;
    if (random.chance(0.15)) this.#bucket.beginFault();
    if (random.chance(0.05)) await this.#audit.recordTest();
    if (this.#ring.length > 0 && random.chance(0.08)) this.#ring.push(`k${this.#ring.length + 1}`);
  }

  /** Ends the bucket's faults, and waits until no shard is, or is about to become, read-only. */
  async endFaults(runFor: (spanUs: number) => Promise<unknown>): Promise<void> {
    this.#bucket.isFaulty = false;
    await this.#require(runFor, () => {
      const isDemoted = this.#leaders().some((_, shard) => this.#isDemoted(shard));
      return Promise.resolve(isDemoted || Number.isFinite(this.#demoteAtUs) ? "a demotion" : "");
    });
  }

  /** Asserts that the archive receives all writes after the clients have stopped. */
  async requireCaughtUp(runFor: (spanUs: number) => Promise<unknown>): Promise<void> {
    this.#hasFullSchedule = false;
    await runFor(LATE_US_MAX);
    await this.#require(runFor, () => this.#audit.findLag());
    await this.#audit.checkAllPeriods();
    for (const shard of this.#truth().shards.keys()) {
      for (const { last: end } of this.#everArchived(shard).slice(0, -1)) {
        const isForced = this.#gaps.some(
          (gap) => gap.shard === shard && gap.first <= end + 1 && end < gap.last,
        );
        assertProperty(isForced, PROPERTIES.noGap, () => `shard ${shard} skips entry ${end + 1}`);
        this.#world.coverage.count("gaps in the archive");
      }
    }
  }

  async #require(runFor: (spanUs: number) => Promise<unknown>, awaited: () => Promise<string>) {
    const { queue } = this.#world;
    const endUs = queue.nowUs + CATCH_UP_US;
    for (let what = await awaited(); what !== ""; what = await awaited()) {
      assertProperty(queue.nowUs < endUs, PROPERTIES.catchesUp, () => {
        return `${what}: ${JSON.stringify(this.#leaders().map((one) => one?.archiver.status()))}`;
      });
      await runFor(230_000);
    }
  }

  get #audit(): Auditor {
    this.#auditor ??= new Auditor(this.#world, {
      truth: this.#truth(),
      bucket: this.#bucket,
      graceMs: this.#options.graceMs,
      reports: () => this.#leaders().map((node) => node?.archiver.report() ?? null),
    });
    return this.#auditor;
  }

  #isDemoted(shard: number): boolean {
    return this.#truth().shards[shard]?.log.model.settings.demotedAt !== undefined;
  }

  /** Returns each shard's leader, if that leader could currently serve a linearizable read. */
  #leaders(): readonly (Node | undefined)[] {
    const { shards } = this.#truth();
    const count = shards[0]?.log.model.settings.sharding?.map.shards.length ?? 1;
    return shards.slice(0, count).map(({ log }, number) =>
      [...this.#nodes.values()].find(({ shard, nodeProcess, replica }) => {
        if (shard !== number || !nodeProcess.isServing) return false;
        const { raft, state } = replica.status();
        return (
          raft.role === "leader" &&
          state.appliedTerm === raft.term &&
          raft.term === log.termAt(log.lastIndex)
        );
      }),
    );
  }

  #execute({ nodeProcess, archiver }: Node, action: BackupAction): void {
    nodeProcess.later(0, () => {
      archiver
        .execute(action, new Deadline(nodeProcess.runtime, 1000))
        .catch(tolerate)
        .catch(this.#world.failed);
    });
  }

  #everArchived(shard: number, except?: ReadonlySet<string>): readonly LogRange[] {
    const prefix = `${directoryOf(this.#truth().shards[shard]?.clusterId ?? "")}/log/`;
    const paths = this.#bucket.history.filter(
      (path) => path.startsWith(prefix) && !except?.has(path),
    );
    return mergeRanges(paths.flatMap((path) => segmentName.read(posix.basename(path)) ?? []));
  }

  #start(
    node: Pick<Node, "nodeProcess" | "replica"> & { readonly clusterId: string },
    member: Member,
    storage: Storage,
  ): void {
    const { system, trace, queue, failed } = this.#world;
    const { nodeProcess, replica, clusterId } = node;
    const shard = this.#truth().shards.findIndex((one) => one.clusterId === clusterId);
    // The first log index that was missing from both the Raft log and the bucket when last read.
    let first = 0;
    const readEntries: Storage["readEntries"] = (...[from, to, bytesMax, done]) =>
      storage.readEntries(from, to, bytesMax, (entries) => {
        if (entries.length === 0) {
          const known = this.#everArchived(shard, this.#bucket.latePuts);
          first = (rangeAt(known, from - 1)?.last ?? from - 1) + 1;
          if (first <= member.lostIndex) this.#gaps.push({ shard, first, last: to });
        }
        done(entries);
      });
    const log = (fields: object, what: string): void => {
      trace.record({ atUs: queue.nowUs, who: nodeProcess.host, what, details: [fields] });
      if ("code" in fields && String(fields.code).startsWith("ARCHIVE_"))
        failed(new Error(JSON.stringify(fields)));
      if (!what.includes("has a gap")) return;
      this.#gaps.push({ shard, first, last: replica.status().state.appliedIndex });
      if (first > member.lostIndex)
        failed(
          new Violation(
            PROPERTIES.noGap,
            `${nodeProcess.host} skips entry ${first}, but lost only ${member.lostIndex}`,
          ),
        );
    };
    const archiver = new system.archive.Archiver({
      clusterId,
      shard,
      options: this.#options,
      destination: this.#destination(nodeProcess, member),
      replica,
      storage: { ...storage, readEntries },
      keys: member.keys,
      runtime: { ...nodeProcess.runtime, fatal: failed as Runtime["fatal"] },
      log: { info: log, warn: log },
    });
    archiver.start();
    this.#nodes.set(nodeProcess.host, { ...node, shard, archiver });
  }

  #destination(nodeProcess: NodeProcess, { keys }: Member): Destination {
    return {
      store: this.#bucket.connect(nodeProcess),
      cipher: {
        seal: (_, plain) => seal(keys.sealingId, plain),
        open: (_, sealed) => Promise.resolve(unseal(sealed).plain),
      },
      recoverableKeys: () =>
        keys.ids.map((name) => ({ name, encrypt: () => Promise.resolve(new Uint8Array(0)) })),
      nextFullMs: (timeMs) => (this.#hasFullSchedule ? timeMs + 3000 : null),
    };
  }
}
