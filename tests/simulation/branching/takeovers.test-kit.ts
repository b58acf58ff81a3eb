/** Checks that promoting a standby stops the old primary, and loses no write unless reported. */
import type { StoreCatalog } from "../../../node/src/archive/index.ts";
import { segmentName } from "../../../node/src/archive/names.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import { type Contents, PREFIXES } from "./client-record.test-kit.ts";
import type { Demotion, Site, SiteEvents } from "./site.test-kit.ts";
import { PROPERTIES, type World } from "./world.test-kit.ts";

/** The time within which a healthy leader notices a promoted standby's marker in the archive. */
const FENCE_US = 3_000_000;

interface Fence {
  readonly store: StoreCatalog;
  readonly standby: string;
  readonly atUs: number;
}

interface Claim {
  readonly store: StoreCatalog;
  readonly contents: Contents;
  /** The switches to read-only mode that are in effect at the end of the shards' archived logs. */
  readonly demotions: readonly Demotion[];
}

export class Takeovers implements SiteEvents {
  /** Stores restored from a primary that a standby had replaced. They must reject writes. */
  readonly readOnly: Set<Site> = new Set();
  readonly #world: World;
  readonly #sites: readonly Site[];
  readonly #fences: Fence[] = [];
  readonly #claims: Claim[] = [];
  /** For each uploaded log segment's path, when its shard had last become read-only. */
  readonly #demotions = new Map<string, Demotion | undefined>();

  constructor(world: World, sites: readonly Site[]) {
    this.#world = world;
    this.#sites = sites;
  }

  onUpload(site: Site, shard: number, path: string): void {
    this.#demotions.set(path, site.demotions[shard]);
  }

  onAcknowledged(site: Site, { key, sentUs }: { key: string; sentUs: number }): void {
    const detail = (): string => `${site.name} has acknowledged ${key}`;
    assertProperty(!this.readOnly.has(site), PROPERTIES.replaced, detail);
    this.checkClaims();
    const { startedUs, disturbedUntilUs, bucket } = site;
    for (const { atUs } of this.#fencesOf(site.lineage)) {
      const hasFoundIt =
        sentUs > Math.max(atUs, disturbedUntilUs, bucket.troubledUntilUs) + FENCE_US;
      const hasStartedLater = startedUs > Math.max(atUs, bucket.troubledUntilUs);
      assertProperty(!hasFoundIt && !hasStartedLater, PROPERTIES.replaced, detail);
    }
  }

  /** Whether a standby has taken over from this archived history, or from an ancestor of it. */
  isReplaced(timeline: string): boolean {
    return this.#fencesOf(this.#ancestryOf(timeline)).length > 0;
  }

  /** Records that a promoted standby has marked the old primary's archive as taken over. */
  addFence(store: StoreCatalog, standby: string): void {
    for (const earlier of this.#fences.filter(
      (one) => one.standby !== standby && this.#isIntact(one),
    )) {
      const isSameHistory =
        this.#ancestryOf(store.id).includes(earlier.store.id) ||
        this.#ancestryOf(earlier.store.id).includes(store.id);
      assertProperty(!isSameHistory, PROPERTIES.oneStandby, () => {
        return `standbys have taken over from ${earlier.store.id} and from ${store.id}`;
      });
    }
    this.#fences.push({ store, standby, atUs: this.#world.queue.nowUs });
  }

  /** Records that a standby's promotion reported no lost writes, so that this can be checked. */
  addClaim(store: StoreCatalog, contents: Contents): void {
    const { contents: objects } = this.#world;
    const demotions: Demotion[] = [];
    for (const { directory, ranges } of store.shards) {
      const last = ranges.at(-1)?.last;
      const tails = [...this.#demotions].filter(([path]) => {
        const segment = segmentName.read(path.slice(path.lastIndexOf("/") + 1));
        const isTail = segment !== null && segment.last === last && segment.demotedAt > 0;
        return isTail && path.startsWith(directory) && objects.objects.has(path);
      });
      const demotion = tails.at(-1)?.[1];
      assertProperty(demotion !== undefined, PROPERTIES.lossless, () => {
        return `${directory} doesn't end with a demotion`;
      });
      demotions.push(demotion);
    }
    this.#claims.push({ store, contents, demotions });
    this.checkClaims();
  }

  /** Checks that each promotion reported as lossless kept every write of the old primary. */
  checkClaims(): void {
    for (const { store, contents, demotions } of this.#claims) {
      if (this.#world.hasLost(store, /\/(log\/|markers\/promoted)/)) continue;
      for (const { shard, sites } of demotions) {
        const prefix = store.shards.length === 1 ? "" : (PREFIXES[shard] ?? "");
        for (const { name, record } of sites) {
          const lost = record.missingFrom(contents).filter((key) => key.startsWith(prefix));
          assertProperty(lost.length === 0, PROPERTIES.lossless, () => {
            return `the standby of ${store.id} lacks ${lost} of ${name}`;
          });
        }
      }
    }
  }

  /** Returns the IDs of an archived history (a timeline) and of all that it descends from. */
  #ancestryOf(timeline: string): readonly string[] {
    const { lineage = [] } = this.#sites.find((one) => one.timelines.includes(timeline)) ?? {};
    return lineage.slice(0, lineage.lastIndexOf(timeline) + 1);
  }

  #fencesOf(timelines: readonly string[]): readonly Fence[] {
    return this.#fences.filter((one) => timelines.includes(one.store.id) && this.#isIntact(one));
  }

  #isIntact({ store }: Fence): boolean {
    return !this.#world.hasLost(store, /\/markers\/promoted/);
  }
}
