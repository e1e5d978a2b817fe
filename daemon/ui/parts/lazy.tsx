/**
 * Loads a view on first use. This still works after an upgrade, because hosts keep serving the previous release's
 * files.
 */
import { useSignal } from '@preact/signals';
import type { ComponentType } from 'preact';
import { useEffect } from 'preact/hooks';
import { Problem } from './problem.tsx';

export function lazy(load: () => Promise<ComponentType>): ComponentType {
  let loaded: ComponentType | null = null;
  return function Lazy() {
    const View = useSignal(loaded);
    const problem = useSignal<string | null>(null);
    useEffect(() => {
      if (loaded !== null) return;
      load().then(
        (view) => {
          loaded = view;
          View.value = view;
        },
        () => (problem.value = 'This view could not be loaded. Reload the page to try again.'),
      );
    }, []);
    if (View.value !== null) return <View.value />;
    return problem.value === null ? (
      <p class="muted">Loading…</p>
    ) : (
      <Problem text={problem.value} />
    );
  };
}
