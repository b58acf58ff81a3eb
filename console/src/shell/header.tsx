/** The bar at the top of the console, with the cluster's name and the navigation. */
import type { JSX } from "preact";
import { respondingNode } from "../api/request.ts";
import { Icon } from "../components/icon.tsx";
import { HOME, route, urlOf } from "../route.ts";
import { endSession } from "../session.ts";
import { flags } from "./flags.ts";
import { openGoTo } from "./go-to.tsx";
import { offeredPages } from "./pages.ts";
import { switchTheme } from "./theme.ts";

/**
 * Derives the cluster's name from a node's: `prod` from `prod-0` or from shard 1's `prod-s1-0`. The
 * nodes of `make run`, such as `node-1` and `s1-node-1`, give a default.
 */
export function clusterNameOf(nodeName: string | null): string {
  const [, name = ""] = /^(.+?)(?:-s\d+)?-\d+$/.exec(nodeName ?? "") ?? [];
  return name === "" || /^(s\d+-)?node$/.test(name) ? "KVCluster" : name;
}

export function Brand(): JSX.Element {
  const name = clusterNameOf(respondingNode.value);
  return (
    <a class="brand" href={HOME} aria-label={`Console of ${name}`}>
      <svg viewBox="0 0 16 16" aria-hidden="true">
        <path d="M2 2h3v12H2zM7 7l5-5h3.6L9.8 8l5.8 6H12L7 9z" />
      </svg>
      {name}
    </a>
  );
}

function ThemeButton(): JSX.Element {
  return (
    <button
      type="button"
      class="btn icon quiet"
      aria-label="Switch between light and dark"
      title="Light or dark"
      onClick={switchTheme}
    >
      <svg class="i" viewBox="0 0 16 16" aria-hidden="true">
        <circle cx="8" cy="8" r="6" />
        <path d="M8 2v12a6 6 0 0 0 0-12z" fill="currentColor" />
      </svg>
    </button>
  );
}

function Tabs({ shown }: { shown: string }): JSX.Element {
  return (
    <nav class="tabs" aria-label="Console">
      {offeredPages().map(({ name, title, icon }) => (
        <a key={name} href={urlOf(name)} aria-current={name === shown ? "page" : undefined}>
          <Icon name={icon} />
          {title}
          {flags.value.has(name) ? (
            <span class="flag">
              <Icon name="warn" />
              <span class="sr">has a warning</span>
            </span>
          ) : null}
        </a>
      ))}
    </nav>
  );
}

export function Header({ shown }: { shown: string }): JSX.Element {
  return (
    <header class="top">
      <Brand />
      <Tabs shown={shown || route.value.page} />
      <div class="end">
        <button type="button" class="btn find" aria-label="Go to page or key /" onClick={openGoTo}>
          <Icon name="search" />
          <span>Go to page or key</span>
          <kbd>/</kbd>
        </button>
        <ThemeButton />
        <button
          type="button"
          class="btn icon quiet"
          aria-label="Sign out"
          title="Sign out"
          onClick={() => endSession(null)}
        >
          <Icon name="leave" />
        </button>
      </div>
    </header>
  );
}
