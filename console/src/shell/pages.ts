/** The pages of the console, in the order of the navigation. */
import type { Verb } from "@kvcluster/protocol";
import type { JSX } from "preact";
import type { IconName } from "../components/icon.tsx";
import { lazy } from "../components/lazy.tsx";
import { may, session } from "../session.ts";

export interface Page {
  /** The page's name in the URL, such as `cluster` in `/console/cluster`. */
  readonly name: string;
  readonly title: string;
  readonly icon: IconName;
  /** The verb that a user needs on at least one key to be offered the page, or null for none. */
  readonly needs: Verb | null;
  /** Additional permission verbs that a user must have to be offered the page. */
  readonly alsoNeeds?: readonly Verb[];
  /** Offers the page also to a user that may read all of its tenant. */
  readonly isForTenants?: true;
  readonly Shown: (props: object) => JSX.Element;
}

export const pages: readonly Page[] = [
  {
    name: "cluster",
    title: "Cluster",
    icon: "cluster",
    needs: "admin",
    Shown: lazy(() => import("../pages/cluster/cluster-page.tsx").then((it) => it.ClusterPage)),
  },
  {
    name: "data",
    title: "Data",
    icon: "data",
    needs: "read",
    Shown: lazy(() => import("../pages/data/data-page.tsx").then((it) => it.DataPage)),
  },
  {
    name: "load",
    title: "Load",
    icon: "load",
    needs: "admin",
    isForTenants: true,
    Shown: lazy(() => import("../pages/load/load-page.tsx").then((it) => it.LoadPage)),
  },
  {
    name: "coordination",
    title: "Coordination",
    icon: "lock",
    needs: "admin",
    alsoNeeds: ["read", "write"],
    Shown: lazy(() =>
      import("../pages/coordination/coordination-page.tsx").then((it) => it.CoordinationPage),
    ),
  },
  {
    name: "access",
    title: "Access",
    icon: "person",
    needs: null,
    Shown: lazy(() => import("../pages/access/access-page.tsx").then((it) => it.AccessPage)),
  },
  {
    name: "security",
    title: "Security",
    icon: "shield",
    needs: "admin",
    Shown: lazy(() => import("../pages/security/security-page.tsx").then((it) => it.SecurityPage)),
  },
  {
    name: "backups",
    title: "Backups",
    icon: "clock",
    needs: "admin",
    Shown: lazy(() => import("../pages/backups/backups-page.tsx").then((it) => it.BackupsPage)),
  },
];

/** Whether the user may read all of a namespace, or of the only prefix that it has access to. */
function isTenant(): boolean {
  if (session.value.type !== "signedIn" || !may("read")) return false;
  const { namespace, grants } = session.value.access;
  if (namespace === undefined)
    return grants.every(({ prefix }) => prefix && prefix === grants[0]?.prefix);
  return grants.some(({ prefix, verbs }) => prefix === "" && verbs.includes("read"));
}

/** Returns the pages that the user's permissions allow. */
export function offeredPages(): readonly Page[] {
  return pages.filter(
    ({ needs, alsoNeeds = [], isForTenants }) =>
      (isForTenants && isTenant()) ||
      [needs, ...alsoNeeds].every((verb) => verb === null || may(verb)),
  );
}
