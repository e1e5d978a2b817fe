/** The root component. It renders the header, connection status and navigation around the current view. */
import { computed } from '@preact/signals';
import type { ComponentType } from 'preact';
import { hasEnded, session } from './data/session.ts';
import { cluster } from './data/store.ts';
import { ActionDialog } from './actions/action-dialog.tsx';
import { NoticeBar } from './actions/undo.tsx';
import { Connection } from './frame/connection.tsx';
import { Header } from './frame/header.tsx';
import { Login, Enrollment } from './frame/login.tsx';
import { Navigation, SectionTabs } from './frame/navigation.tsx';
import { Palette } from './frame/palette.tsx';
import { lazy } from './parts/lazy.tsx';
import { route, at } from './route.ts';
import { Hosts } from './views/hosts.tsx';
import { Kiosk } from './views/kiosk.tsx';
import { Overview } from './views/overview.tsx';
import { Services } from './views/services.tsx';
import { pluginPages } from '../../plugins/generated/ui.ts';
import { Problem } from './parts/status.tsx';
import { DataChangeDialog } from './actions/data-change.tsx';
import { ChainWarningDialog } from './actions/chain-warning.tsx';
import { openDialog } from './parts/open-dialog.ts';
import { enrollmentCode } from './data/url-fragment.ts';
import { currentPage, allowedPages } from './frame/pages.ts';
import { identity, hasAccess, identityProblem } from './data/permissions.ts';
import { selectedEnv, selectEnv } from './data/environment.ts';
import { Button } from './parts/buttons.tsx';
import { streamError } from './data/live.ts';

/** The views, keyed by the first segment of the URL path. */
const views: Readonly<Record<string, ComponentType>> = {
  '': Overview,
  changes: lazy(() => import('./views/changes.tsx')),
  activity: lazy(() => import('./views/activity.tsx')),
  hosts: Hosts,
  leases: lazy(() => import('./views/leases.tsx')),
  map: lazy(() => import('./views/map.tsx')),
  me: lazy(() => import('./views/me.tsx')),
  projects: lazy(() => import('./views/projects.tsx')),
  operators: lazy(() => import('./views/operators.tsx')),
  settings: lazy(() => import('./views/settings.tsx')),
  services: Services,
  ...Object.fromEntries(pluginPages.map(({ path, load }) => [path, lazy(load)])),
};

/** Why this host was removed from the cluster. Null if it is a member, and undefined until the first update arrives. */
const removed = computed(() => cluster()?.removed);

export function App() {
  if (enrollmentCode.value !== null) return <Enrollment code={enrollmentCode.value} />;
  if (session.value === null) return <Login />;
  if (route.value.path[0] === 'kiosk') return <Kiosk />;
  return (
    <>
      <a class="skip" href="#main">
        Skip to content
      </a>
      <Header />
      <Connection />
      <Navigation />
      <div class="content">
        <main id="main" tabIndex={-1}>
          <CurrentView />
        </main>
        <NoticeBar />
      </div>
      {openDialog.value}
      <ActionDialog />
      <ChainWarningDialog />
      <DataChangeDialog />
      <Palette />
      {hasEnded.value && <Login />}
    </>
  );
}

function CurrentView() {
  const page = currentPage();
  if (page === undefined) return <NotFound />;
  if (identity.value === null) return <NoView why={undefined} />;
  if (!allowedPages().includes(page)) return <NoPermission />;
  if (removed.value !== null && page.access !== 'login') return <NoView why={removed.value} />;
  const View = views[page.path] ?? NotFound;
  return (
    <>
      <SectionTabs />
      <View />
    </>
  );
}

function NoPermission() {
  const { rights = [], env: home } = identity.value ?? {};
  const others = new Set(rights.flatMap(({ env }) => (hasAccess.value ? [] : (env ?? []))));
  return (
    <section class="card empty">
      <h1>You do not have permission to see this page in {selectedEnv ?? home}</h1>
      <p>An admin can grant it under Settings, Operators.</p>
      {[...others].map((env) => (
        <Button key={env} onClick={() => selectEnv(env === home ? null : env, at([]))}>
          Switch to {env}
        </Button>
      ))}
    </section>
  );
}

/**
 * Replaces the current view while no data is available: before the first update arrives, or after this host was removed
 * from the cluster.
 */
function NoView({ why }: { readonly why: string | undefined }) {
  const problem = identityProblem.value ?? streamError.value?.message;
  if (why === undefined)
    return problem ? <Problem text={problem} /> : <p class="muted">Loading…</p>;
  return (
    <section class="card empty">
      <h1>This host is no longer in the cluster</h1>
      <Problem text={why} />
      <p>Open the web UI on another host to see the cluster.</p>
    </section>
  );
}

function NotFound() {
  return (
    <section class="card empty">
      <h1>Page not found</h1>
      <p>Check the URL. The page may require a newer version of Trellis than this host runs.</p>
      <a href={at([])}>Go to the overview</a>
    </section>
  );
}
