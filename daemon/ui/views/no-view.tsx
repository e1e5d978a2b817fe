/**
 * Replaces the current view while no data is available: before the first update arrives, or after this host was removed
 * from the cluster.
 */
import { Problem } from '../parts/problem.tsx';

export function NoView({ why }: { readonly why: string | undefined }) {
  if (why === undefined) return <p class="muted">Waiting for the first news…</p>;
  return (
    <section class="card empty">
      <h1>This host is out of the cluster</h1>
      <Problem text={why} />
      <p>The page of any other host shows the cluster as it is.</p>
    </section>
  );
}
