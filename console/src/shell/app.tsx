/** The console's root component: the sign-in form, or the header and the current page. */
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { respondingNode } from "../api/request.ts";
import { Skeleton } from "../components/lazy.tsx";
import { HOME, route } from "../route.ts";
import { may, session } from "../session.ts";
import { GoTo } from "./go-to.tsx";
import { clusterNameOf, Header } from "./header.tsx";
import { offeredPages, type Page, pages } from "./pages.ts";
import { SignIn } from "./sign-in.tsx";

function Nowhere({ sentence }: { sentence: string }): JSX.Element {
  return (
    <div class="page">
      <div class="lead">
        <h1>{sentence}</h1>
      </div>
      <p>
        <a href={HOME}>Go to the start page</a>
      </p>
    </div>
  );
}

function Content({ page }: { page: Page | undefined }): JSX.Element {
  if (page === undefined) return <Nowhere sentence="There is no page with this address" />;
  if (page.needs !== null && !may(page.needs) && !offeredPages().includes(page)) {
    return <Nowhere sentence={`Your token lacks “${page.needs}”, which ${page.title} needs`} />;
  }
  return <page.Shown />;
}

function Shell(): JSX.Element {
  const wanted = route.value.page;
  const page = wanted === "" ? offeredPages()[0] : pages.find(({ name }) => name === wanted);
  const title = `${page?.title ?? "Console"} · ${clusterNameOf(respondingNode.value)} · KVCluster`;
  useEffect(() => {
    document.title = title;
  }, [title]);
  return (
    <>
      <Header shown={page?.name ?? ""} />
      <main>
        <Content page={page} />
      </main>
      <GoTo />
    </>
  );
}

export function App(): JSX.Element {
  const { value } = session;
  if (value.type === "opening") return <Skeleton />;
  return value.type === "signedOut" ? <SignIn why={value.why} /> : <Shell />;
}
