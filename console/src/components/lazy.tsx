/** Loads components when they're first shown, so that the first page loads quickly. */
import type { ComponentType, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../api/error-message.ts";

type Part<Props> = { readonly type: "here"; readonly Shown: ComponentType<Props> };
type Loaded<Props> = Part<Props> | { readonly type: "failed"; readonly why: string };

/** Gray placeholder bars, which appear only if loading takes noticeably long. */
export function Skeleton(): JSX.Element {
  return (
    <div class="loading" role="status">
      <span class="sr">Loading</span>
      <span class="skeleton" />
      <span class="skeleton" />
      <span class="skeleton" />
    </div>
  );
}

/**
 * Loads a component on demand.
 * @param load `() => import("./a.tsx").then(({ A }) => A)`
 */
export function lazy<Props extends object>(
  load: () => Promise<ComponentType<Props>>,
): (props: Props) => JSX.Element {
  let loading: Promise<ComponentType<Props>> | null = null;
  let known: ComponentType<Props> | null = null;
  return (props) => {
    const [loaded, setLoaded] = useState<Loaded<Props> | null>(
      known === null ? null : { type: "here", Shown: known },
    );
    useEffect(() => {
      if (loaded !== null) return;
      loading ??= load();
      loading.then(
        (Shown) => {
          known = Shown;
          setLoaded({ type: "here", Shown });
        },
        (error: unknown) => {
          loading = null;
          setLoaded({ type: "failed", why: messageOf(error) });
        },
      );
    }, [loaded]);
    if (loaded === null) return <Skeleton />;
    if (loaded.type === "here") return <loaded.Shown {...props} />;
    return (
      <div class="page" role="alert">
        <p class="empty">
          A part of the console could not be loaded. The node may have been updated: reload this
          page. ({loaded.why})
        </p>
      </div>
    );
  };
}
