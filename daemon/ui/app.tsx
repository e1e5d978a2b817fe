/** The root component. It renders the header, connection status and navigation around the current view. */
import { computed } from '@preact/signals';
import type { ComponentType } from 'preact';
import { hasEnded, session } from './data/session.ts';
import { cluster } from './data/store.ts';
import { ActionDialog } from './actions/action-dialog.tsx';
import { NoticeBar } from './actions/notice-bar.tsx';
import { Connection } from './frame/connection.tsx';
import { Header } from './frame/header.tsx';
import { Login } from './frame/login.tsx';
import { Navigation } from './frame/navigation.tsx';
import { Palette } from './frame/palette.tsx';
import { lazy } from './parts/lazy.tsx';
import { route, at } from './route.ts';
import { Hosts } from './views/hosts.tsx';
import { Kiosk } from './views/kiosk.tsx';
import { Overview } from './views/overview.tsx';
import { Services } from './views/services.tsx';
import { pluginPages } from '../../plugins/generated/ui.ts';
import { Problem } from './parts/status.tsx';
import { ChainWarningDialog } from './actions/chain-warning.tsx';
import { openDialog } from './parts/open-dialog.ts';

/** The views, keyed by the first segment of the URL path. */
const views: Readonly<Record<string, ComponentType>> = {
  '': Overview,
  changes: lazy(() => import('./views/changes.tsx')),
  activity: lazy(() => import('./views/activity.tsx')),
  hosts: Hosts,
  leases: lazy(() => import('./views/leases.tsx')),
  map: lazy(() => import('./views/map.tsx')),
  me: lazy(() => import('./views/me.tsx')),
  projects: lazy(() => import('./views/project-edit.tsx')),
  services: Services,
  ...Object.fromEntries(pluginPages.map(({ path, load }) => [path, lazy(load)])),
};

/** Why this host was removed from the cluster. Null if it is a member, and undefined until the first update arrives. */
const removed = computed(() => cluster()?.removed);

export function App() {
  if (session.value === null) return <Login />;
  if (route.value.path[0] === 'kiosk') return <Kiosk />;
  const View = views[route.value.path[0] ?? ''] ?? NotFound;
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
          {removed.value === null || View === views['me'] ? (
            <View />
          ) : (
            <NoView why={removed.value} />
          )}
        </main>
        <NoticeBar />
      </div>
      {openDialog.value}
      <ActionDialog />
      <ChainWarningDialog />
      <Palette />
      {hasEnded.value && <Login />}
    </>
  );
}

/**
 * Replaces the current view while no data is available: before the first update arrives, or after this host was removed
 * from the cluster.
 */
function NoView({ why }: { readonly why: string | undefined }) {
  if (why === undefined) return <p class="muted">Loading…</p>;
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
