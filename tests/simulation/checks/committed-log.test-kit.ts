/**
 * Reconstructs the committed log from what each node wrote and committed, and runs the model over
 * it. An entry that is committed anywhere must never change (State Machine Safety, Figure 3).
 */
import { inspect, isDeepStrictEqual } from "node:util";
import { crc32 } from "node:zlib";
import type { CommandResult } from "../../../node/src/kv/index.ts";
import type { Configuration, Entry, RaftStatus } from "../../../node/src/raft/index.ts";
import type { StateSummary } from "../../../node/src/replica/index.ts";
import type { System } from "../system.test-kit.ts";
import type { Coverage } from "./coverage.test-kit.ts";
import type { Model } from "./model.test-kit.ts";
import { assertProperty } from "./violation.test-kit.ts";

interface KnownEntry {
  readonly entry: Entry;
  readonly digest: number;
  /** The term of the previous entry, or null if no node has revealed it. */
  previousTerm: number | null;
}

interface Milestone {
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  /** The rolling state hash at this entry, as reported by the first node that applied it. */
  hash: number | null;
  readonly result: CommandResult | null;
  /** The ID of the entry's proposal, as `origin/sequence`. */
  readonly proposal: string;
}

const TERMS_MAX = 2 ** 20;

/** The reference model that predicts the members' command results and statistics. */
export type LogModel = Pick<Model, "apply" | "revision" | "compactRevision" | "keys"> &
  Partial<Pick<Model, "configured">>;

export class CommittedLog<M extends LogModel = Model> {
  readonly model: M;
  /** The leader's timestamp in each command, by log index. It's 0 for other entries. */
  readonly timesMs: number[] = [0];
  /** The highest commit index in a message. Its sender may crash before its step is checked. */
  sentCommitIndex = 0;
  readonly #kv: System["kv"];
  readonly #raft: System["raft"];
  readonly #coverage: Coverage;
  readonly #known = new Map<number, KnownEntry>();
  #configuration: Configuration = { members: [] };
  readonly #configurations = new Map<number, Configuration>();
  /** The term of each entry, by log index. Index 0 is before the first entry. */
  readonly #terms: number[] = [0];
  readonly #milestones: Milestone[] = [
    { revision: 0, compactRevision: 0, keys: 0, hash: null, result: null, proposal: "" },
  ];
  readonly #proposals = new Map<string, number>();

  constructor({ kv, raft }: Pick<System, "kv" | "raft">, coverage: Coverage, model: M) {
    this.model = model;
    this.#kv = kv;
    this.#raft = raft;
    this.#coverage = coverage;
  }

  /** The membership after the last committed configuration change. */
  get configuration(): Configuration {
    return this.#configuration;
  }
  /** The highest index that any node has committed. */
  get lastIndex(): number {
    return this.#terms.length - 1;
  }

  /** Returns the number of keys at a revision. */
  keysAt(revision: number): number | undefined {
    return this.#milestones.findLast((one) => one.revision === revision)?.keys;
  }

  termAt(index: number): number | undefined {
    return this.#terms[index];
  }

  /** Checks log matching (§5.3) for an entry that a node wrote or sent after `previousTerm`. */
  written(entry: Entry, previousTerm: number | null): void {
    const key = entry.index * TERMS_MAX + entry.term;
    const known = this.#known.get(key);
    if (known?.entry === entry && known.previousTerm === previousTerm) return;
    const digest = crc32(entry.data, entry.type.length);
    if (known === undefined) {
      this.#known.set(key, { entry, digest, previousTerm });
      return;
    }
    const where = (): string => `entry ${entry.index} of term ${entry.term}`;
    assertProperty(known.digest === digest, "log matching", () => `${where()} has two contents`);
    if (previousTerm === null) return;
    assertProperty(
      known.previousTerm === null || known.previousTerm === previousTerm,
      "log matching",
      () => `${where()} follows terms ${known.previousTerm} and ${previousTerm}`,
    );
    known.previousTerm = previousTerm;
  }

  /** Records and checks that a node considers the entry (`index`, `term`) committed. */
  committed(index: number, term: number, who: string): void {
    const agreed = this.#terms[index];
    if (agreed !== undefined) {
      assertProperty(agreed === term, "state machine safety", () => {
        return `${who} commits ${index} with term ${term}, committed before with term ${agreed}`;
      });
      return;
    }
    assertProperty(index === this.lastIndex + 1, "state machine safety", () => {
      return `${who} commits ${index} after ${this.lastIndex}`;
    });
    const known = this.#known.get(index * TERMS_MAX + term);
    assertProperty(known !== undefined, "state machine safety", () => {
      return `${who} commits ${index} of term ${term}, which no node wrote`;
    });
    this.#terms.push(term);
    this.#apply(known.entry);
  }

  /** Checks that a node's committed configuration matches the one in the committed log. */
  follows(status: RaftStatus, who: string): void {
    const { configuration, configurationIndex, commitIndex } = status;
    if (configurationIndex === 0 || configurationIndex > commitIndex) return;
    const agreed = this.#configurations.get(configurationIndex);
    assertProperty(isDeepStrictEqual(configuration, agreed), "members by the log", () => {
      const members = [configuration, agreed].map((one) => JSON.stringify(one?.members));
      return `${who} has ${members[0]} of ${configurationIndex}, committed is ${members[1]}`;
    });
  }

  /** Checks a node's state summary against the model at `summary.appliedIndex`. */
  applied(summary: StateSummary, who: string): void {
    const { appliedIndex: index } = summary;
    const milestone = this.#milestones[index];
    assertProperty(milestone !== undefined, "apply only what is committed", () => {
      return `${who} applied ${index}, committed is ${this.lastIndex}`;
    });
    const { revision, compactRevision, keys } = milestone;
    assertProperty(summary.appliedTerm === this.#terms[index], "applied term", () => {
      return `${who} says term ${summary.appliedTerm} at ${index}, not ${this.#terms[index]}`;
    });
    assertProperty(summary.revision === revision, "one revision per command", () => {
      return `${who} is at revision ${summary.revision} after ${index}, not ${revision}`;
    });
    assertProperty(summary.compactRevision === compactRevision, "compaction by the log", () => {
      const found = `${summary.compactRevision} at ${index}`;
      return `${who} is compacted to ${found}, not ${compactRevision}`;
    });
    assertProperty(summary.keys === keys, "same state", () => {
      return `${who} counts ${summary.keys} keys after ${index}, not ${keys}`;
    });
    milestone.hash ??= summary.hash;
    assertProperty(summary.hash === milestone.hash, "same state", () => {
      return `${who} has hash ${summary.hash} after ${index}, another node ${milestone.hash}`;
    });
  }

  /** Checks the command result that a node returned to its client against the model. */
  checkResult(origin: number, sequence: number, result: CommandResult): void {
    const proposal = `${origin}/${sequence}`;
    const index = this.#proposals.get(proposal);
    assertProperty(index !== undefined, "respond only with what is committed", () => proposal);
    const expected = this.#milestones[index]?.result;
    assertProperty(isDeepStrictEqual(result, expected), "same response everywhere", () => {
      return `${proposal} at ${index}: ${inspect(result)}, not ${inspect(expected)}`;
    });
  }

  #apply(entry: Entry): void {
    let result: CommandResult | null = null;
    let proposal = "";
    this.timesMs.push(0);
    if (entry.type === "command") {
      const { header, command } = this.#kv.decodeCommand(entry.data);
      proposal = `${header.origin}/${header.sequence}`;
      const first = this.#proposals.get(proposal);
      assertProperty(first === undefined, "a proposal takes effect at most once", () => {
        return `${command.type} ${proposal} is committed at ${first} and at ${entry.index}`;
      });
      this.#proposals.set(proposal, entry.index);
      this.timesMs[entry.index] = header.timestampMs;
      result = this.model.apply(command, entry, header.timestampMs);
      this.#coverage.count(`committed ${command.type}`);
      if (command.type === "changeSettings") {
        this.#coverage.count(`committed feature version ${command.settings.featureVersion}`);
      }
    } else {
      this.#coverage.count(`committed ${entry.type}`);
      if (entry.type === "configuration") {
        this.#configuration = this.#raft.decodeConfiguration(entry.data);
        this.model.configured?.(entry.index);
        this.#configurations.set(entry.index, this.#configuration);
      }
    }
    const { revision, compactRevision, keys } = this.model;
    this.#milestones.push({ revision, compactRevision, keys, hash: null, result, proposal });
  }
}
