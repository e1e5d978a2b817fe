/**
 * Replaces the current view while no data is available: before the first update arrives, or after this host was removed
 * from the cluster.
 */
import { Problem } from '../parts/problem.tsx';

export function NoView({ why }: { readonly why: string | undefined }) {
  if (why === undefined) return <p class="muted">Loading…</p>;
  return (
    <section class="card empty">
      <h1>This host is no longer in the cluster</h1>
      <Problem text={why} />
      <p>Open the web UI on another host to see the cluster.</p>
    </section>
  );
}
