/**
 * Loads a view on first use. This still works after an upgrade, because hosts keep serving the previous release's
 * files.
 */
import { signal, useSignal } from '@preact/signals';
import type { ComponentType } from 'preact';
import { useEffect } from 'preact/hooks';
import { Problem } from './status.tsx';

export function lazy<Props extends object>(
  load: () => Promise<{ readonly default: ComponentType<Props> }>,
): ComponentType<Props> {
  const View = signal<ComponentType<Props> | null>(null);
  return function Lazy(props: Props) {
    const problem = useSignal<string | null>(null);
    useEffect(() => {
      load().then(
        (module) => (View.value = module.default),
        () => (problem.value = 'This view could not be loaded. Reload the page to try again.'),
      );
    }, []);
    if (View.value !== null) return <View.value {...props} />;
    if (problem.value !== null) return <Problem text={problem.value} />;
    return <p class="muted">Loading…</p>;
  };
}
