/**
 * The member list for etcd's clients, which connect to the URLs in it. The Raft configuration has
 * only the HTTP addresses, so this node queries each member for the URL of its etcd port.
 */
import type { JsonSchema } from "@kvcluster/protocol";
import { LRUCache } from "lru-cache";
import Type from "typebox";
import { type Config, portOf } from "../../config/index.ts";
import type { Member, NodeId } from "../../raft/index.ts";
import type { Runtime } from "../../replica/index.ts";
import type { Context } from "../context.ts";
import type { Gate } from "../gate.ts";
import { type MemberQueries, noParameters } from "./member-queries.ts";

/** Clients list the members during a failover, so an unreachable one must not delay them much. */
const QUERY_TIMEOUT_MS = 500;
/** Each member is queried at most this often, however many clients call. */
const CACHED_MS = 5000;
const CACHED_MEMBERS_MAX = 256;

type Urls = readonly string[];

const urlsSchema: JsonSchema<Urls> = Type.Unsafe(Type.Array(Type.String(), { maxItems: 1 }));

type Options = { readonly config: Config; readonly runtime: Runtime };

export class EtcdMembers {
  readonly #gate: Gate;
  readonly #config: Config;
  readonly #urls: LRUCache<NodeId, Urls, Member>;

  constructor(gate: Gate, queries: MemberQueries, { config, runtime }: Options) {
    this.#gate = gate;
    this.#config = config;
    const query = queries.define({
      name: "etcdUrls",
      request: noParameters,
      response: urlsSchema,
      respond: () => ownUrls(config),
    });
    this.#urls = new LRUCache({
      max: CACHED_MEMBERS_MAX,
      ttl: CACHED_MS,
      ttlResolution: 0,
      perf: { now: () => runtime.monotonicMs() },
      fetchMethod: (id, last, { context: member }) =>
        query(id, null, queries.deadline(QUERY_TIMEOUT_MS)).catch(
          () => last ?? presumedUrls(member, config),
        ),
    });
  }

  /**
   * Lists the members for any authenticated client, without a read barrier. An unreachable member
   * keeps its last URL. A member without an etcd port has none.
   * @throws ApiError as `Gate.membersFor`
   */
  async list(context: Context): Promise<readonly (Member & { readonly etcdUrls: Urls })[]> {
    const describe = async (member: Member) => ({
      ...member,
      etcdUrls:
        member.name === this.#config.name
          ? ownUrls(this.#config)
          : await this.#urls.forceFetch(member.id, { context: member }),
    });
    return await Promise.all(this.#gate.membersFor(context).map(describe));
  }
}

function ownUrls({ listen, advertise }: Config): Urls {
  if (listen.etcd === "") return [];
  return [advertise.etcdAddress || withPort(advertise.clientAddress, portOf(listen.etcd))];
}

/**
 * Guesses the etcd URL of a member that has never responded, so that health checks still see it. It
 * assumes the same offset between ports as on this node, as with `make run` and Kubernetes.
 */
function presumedUrls({ clientAddress }: Member, { listen }: Config): Urls {
  const port = portOf(clientAddress) + portOf(listen.etcd) - portOf(listen.http);
  return port > 0 && port < 2 ** 16 ? [withPort(clientAddress, port)] : [];
}

function withPort(url: string, port: number): string {
  return `${url.replace(/:\d{1,5}$/, "")}:${port}`;
}
