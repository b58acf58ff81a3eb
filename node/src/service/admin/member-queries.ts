/**
 * Queries that a node sends to other members on behalf of an administrator, who may only be able
 * to reach this node. They travel between the peer ports, so the administrator's token never
 * leaves this node, and the receiver needs none: the transport has authenticated the sender.
 *
 * A query is the JSON document `{ name, request }`. Requests and responses are validated.
 */
import type { ClusterHistory, JsonSchema } from "@kvcluster/protocol";
import Type from "typebox";
import { Compile } from "typebox/compile";
import type { Member, NodeId } from "../../raft/index.ts";
import { Deadline, type Runtime } from "../../replica/index.ts";
import type { Context } from "../context.ts";
import type { Gate } from "../gate.ts";
import type { AdminPort } from "./port.ts";

/** The authenticated member that sent a query. */
export interface QuerySender {
  readonly name: string;
  readonly remoteAddress: string | undefined;
}

/** The port that carries queries between members. It bounds their size, duration and number. */
export interface PeerQueries {
  /**
   * Sends a query to a member and resolves with its response.
   * @throws Error whose message is one line for the administrator. The member may have acted.
   */
  send(to: NodeId, query: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  /** Sets the handler for other members' queries. It must only get those of current members. */
  serve(handler: (from: QuerySender, query: Uint8Array) => Promise<Uint8Array>): void;
}

/** The scope of a report: all members, or only the responding node. */
export type Scope = "cluster" | "node";

/** One entry for each member that responded, and the reason for each that didn't. */
interface Report<Entry> {
  readonly members: readonly Entry[];
  readonly silent: ClusterHistory["silent"];
}

interface Definition<Request, Response> {
  /** Identifies the query on the wire. */
  readonly name: string;
  readonly request: JsonSchema<Request>;
  readonly response: JsonSchema<Response>;
  /** Produces the response, on the member that receives the query. */
  readonly respond: (node: AdminPort, request: Request) => Response | Promise<Response>;
}

interface ReportDefinition<Request, Entry>
  extends Omit<Definition<Request, Report<Entry>>, "respond"> {
  /** How long the report waits for a member. A slower member is left out. */
  readonly timeoutMs?: number;
  /** Returns the local node's entry in the report. */
  readonly describe: (node: AdminPort, request: Request) => Entry;
}

/**
 * Sends a query. The caller must be authorized already.
 * @throws Error as `PeerQueries.send`
 */
export type Query<Request, Response> = (
  to: NodeId,
  request: Request,
  deadline: Deadline,
) => Promise<Response>;

/**
 * Collects a report. This node's entry is first.
 * @throws ApiError FORBIDDEN without `admin`
 */
export type ReportQuery<Request, Entry> = (
  context: Context,
  scope: Scope,
  request: Request,
) => Promise<Report<Entry>>;

/** The request of a query without parameters. */
export const noParameters: JsonSchema<null> = Type.Unsafe(Type.Null());

const REPORT_TIMEOUT_MS = 2_000;

/** Compiles the schema at its first use: most nodes never send or get a query. */
function validatorOf<T>(schema: JsonSchema<T>): (document: unknown) => document is T {
  let compiled: { Check(document: unknown): boolean } | undefined;
  return (document): document is T => {
    compiled ??= Compile(schema);
    return compiled.Check(document);
  };
}

const isQuery = validatorOf<{ name: string; request: unknown }>(
  Type.Unsafe(Type.Object({ name: Type.String(), request: Type.Unknown() })),
);

function encode(document: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(document));
}

/** Returns undefined, which no schema accepts, if the bytes aren't JSON. */
function decode(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
}

/** A stub for a node that has no peer port, because it can't use its data. */
export const noPeers: PeerQueries = {
  send: () => Promise.reject(new Error("this node isn't connected to its cluster")),
  serve: () => undefined,
};

export class MemberQueries {
  readonly #gate: Gate;
  readonly #runtime: Runtime;
  readonly #peers: PeerQueries;
  readonly #handlers = new Map<string, (node: AdminPort, request: unknown) => unknown>();

  constructor(gate: Gate, peers: PeerQueries, runtime: Runtime) {
    this.#runtime = runtime;
    this.#gate = gate;
    this.#peers = peers;
    peers.serve((from, query) => this.#respond(from, query));
  }

  /** Returns the deadline of a query that no client waits for. */
  deadline(timeoutMs: number): Deadline {
    return new Deadline(this.#runtime, timeoutMs);
  }

  /** Serves a query from now on, and returns the function that sends it to another member. */
  define<Request, Response>(definition: Definition<Request, Response>): Query<Request, Response> {
    const { name, respond } = definition;
    const isRequest = validatorOf(definition.request);
    const isResponse = validatorOf(definition.response);
    this.#handlers.set(name, (node, request) => {
      if (!isRequest(request)) throw new Error(`invalid parameters for the query ${name}`);
      return respond(node, request);
    });
    return async (to, request, deadline) => {
      const { leftMs } = deadline;
      if (leftMs === 0) throw new Error("the deadline passed before it was asked");
      const bytes = await deadline.race(this.#peers.send(to, encode({ name, request }), leftMs));
      if (bytes === null) throw new Error("it didn't respond in time");
      const response = decode(bytes);
      if (!isResponse(response)) throw new Error("it responded with an invalid document");
      return response;
    };
  }

  /** Defines a query that goes to all members, each of which describes itself. */
  defineReport<Request, Entry extends { readonly name: string }>({
    describe,
    timeoutMs = REPORT_TIMEOUT_MS,
    ...definition
  }: ReportDefinition<Request, Entry>): ReportQuery<Request, Entry> {
    const query = this.define({
      ...definition,
      respond: (node, request) => ({ members: [describe(node, request)], silent: [] }),
    });
    return async (context, scope, request) => {
      const node = this.#gate.nodeForAdmin(context);
      const members = [describe(node, request)];
      const silent: { name: string; why: string }[] = [];
      const patience = context.deadline.within(timeoutMs);
      const collect = async ({ id, name }: Member): Promise<void> => {
        try {
          const [entry] = (await query(id, request, patience)).members;
          if (entry?.name !== name) throw new Error("it responded with another member's data");
          members.push(entry);
        } catch (error) {
          silent.push({ name, why: error instanceof Error ? error.message : String(error) });
        }
      };
      if (scope === "cluster") {
        const all = node.replica()?.status().raft.configuration.members ?? [];
        await Promise.all(all.filter(({ name }) => name !== node.name).map(collect));
      }
      return { members, silent };
    };
  }

  async #respond(from: QuerySender, bytes: Uint8Array): Promise<Uint8Array> {
    const query = decode(bytes);
    if (!isQuery(query)) throw new Error("invalid query");
    const handler = this.#handlers.get(query.name);
    if (handler === undefined) throw new Error(`unknown query ${query.name}`);
    return encode(await handler(this.#gate.nodeForMember(from), query.request));
  }
}
