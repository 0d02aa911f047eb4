/** The frame around all pages, and the choice of the page. */
import type { VNode } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef } from "preact/hooks";
import type { GetCallerResponse } from "../../src/gen/caxton/v1/access.ts";
import { caller } from "../api/caller.ts";
import { call } from "../api/client.ts";
import { isConnected } from "../api/http.ts";
import { followServer } from "../api/live.ts";
import { useLoad } from "../api/load.ts";
import { login, loginNeeded, logOut } from "../api/login.ts";
import { useStore } from "../api/store.ts";
import { announcement } from "../ui/action.tsx";
import { shortNumber } from "../ui/format.ts";
import { PageHead } from "../ui/parts.tsx";
import { href, route } from "../ui/route.ts";
import { Empty, Loaded } from "../ui/states.tsx";
import { ThemeButton } from "../ui/theme.tsx";
import { ActorPage } from "./actor/actor.tsx";
import { AgentPage } from "./agent/agent.tsx";
import { AttentionPage } from "./attention/attention.tsx";
import { useConcerns } from "./attention/concerns.ts";
import { ClusterPage } from "./cluster/cluster.tsx";
import { LoginPage } from "./login.tsx";
import { AgentsPage } from "./overview/agents.tsx";
import { OverviewPage } from "./overview/overview.tsx";
import { QueuePage, QueuesPage } from "./queues/queues.tsx";
import { SearchField, SearchPage } from "./search.tsx";
import { TracePage } from "./trace.tsx";

const ANNOUNCED_MS = 8000;

export function App(): VNode {
  const needed = useStore(loginNeeded);
  return needed === undefined ? <Frame /> : <LoginPage error={needed.error} />;
}

function Frame(): VNode {
  const { path } = useStore(route);
  const admission = useLoad([], async (signal) => {
    return (caller.value = await call<GetCallerResponse>("caller", { signal }));
  });
  const main = useRef<HTMLElement>(null);
  const [isAdmitted, place] = [admission.data !== undefined, href(path)];
  useEffect(() => (isAdmitted ? followServer() : undefined), [isAdmitted]);
  useLayoutEffect(() => {
    main.current!.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [place]);
  return (
    <>
      <Header subject={admission.data?.subject} />
      {!useStore(isConnected) && (
        <p class="banner" role="alert">
          The server does not answer, so this page may be outdated. The console keeps trying. In a
          cluster, the console of any other node shows the same.
        </p>
      )}
      <main ref={main} tabIndex={-1}>
        <Loaded load={admission}>{() => <Page key={place} path={path} />}</Loaded>
      </main>
      <Announcement />
    </>
  );
}

function Page({ path }: { readonly path: readonly string[] }): VNode {
  const [crash] = useErrorBoundary() as [unknown, unknown];
  const [page = "", first, second, third, tab = ""] = path;
  if (crash)
    return (
      <Lost
        title="This page has failed"
        text={`${(crash as Error).message}. Load it again, because the server may have been upgraded.`}
      />
    );
  if (page === "") return <OverviewPage />;
  if (page === "attention") return <AttentionPage />;
  if (page === "search") return <SearchPage />;
  if (page === "cluster") return <ClusterPage tab={first ?? ""} />;
  if (page === "traces" && first) return <TracePage id={first} />;
  if (page === "agents")
    return first && second ? (
      <AgentPage namespace={first} name={second} tab={third ?? ""} />
    ) : (
      <AgentsPage />
    );
  if (page === "queues")
    return first && second ? <QueuePage namespace={first} name={second} /> : <QueuesPage />;
  if (page === "actors" && first && second && third)
    return <ActorPage namespace={first} agent={second} actorKey={third} tab={tab} />;
  return <Lost title="No such page" text="Check the link, or use the search field." />;
}

function Lost({ title, text }: Readonly<Record<"title" | "text", string>>): VNode {
  return (
    <>
      <PageHead title={title} />
      <Empty>{text}</Empty>
    </>
  );
}

function Header({ subject }: { readonly subject: string | undefined }): VNode {
  const [page = ""] = useStore(route).path;
  const { total } = useConcerns();
  const own = useStore(login);
  const link = (to: string, title: string, count = 0): VNode => (
    <a href={`#/${to}`} aria-current={to === page.replace("actors", "agents") && "page"}>
      {title} {count > 0 && <span class="badge bad">{shortNumber(count)}</span>}
    </a>
  );
  return (
    <header>
      <a class="brand" href="#/">
        <img src="icon.svg" alt="" width="24" height="24" /> Caxton
      </a>
      <nav aria-label="Pages">
        {link("", "Overview")}
        {link("attention", "Attention", total)}
        {link("agents", "Agents")}
        {link("queues", "Queues")}
        {link("cluster", "Cluster")}
      </nav>
      <SearchField />
      <div class="row user">
        <span class="quiet name">{own?.user ?? subject}</span>
        {own && (
          <button type="button" class="plain" onClick={() => void logOut()}>
            Log out
          </button>
        )}
        <ThemeButton />
      </div>
    </header>
  );
}

function Announcement(): VNode {
  const shown = useStore(announcement);
  useEffect(() => {
    const timer = setTimeout(() => (announcement.value = undefined), ANNOUNCED_MS);
    return () => clearTimeout(timer);
  }, [shown]);
  return <div role="status">{shown && <p class="toast">{shown.text}</p>}</div>;
}
