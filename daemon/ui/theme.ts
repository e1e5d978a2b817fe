/** Applies the light or dark theme, following the system setting unless the user has chosen one. */
import { effect, signal } from '@preact/signals';
import { preference } from './data/browser-storage.ts';

export type Theme = 'system' | 'light' | 'dark';

const isDark = matchMedia('(prefers-color-scheme: dark)');

export const theme = preference<Theme>('theme', (text) =>
  text === 'light' || text === 'dark' ? text : 'system',
);

export function followTheme(): void {
  const system = signal(isDark.matches);
  isDark.addEventListener('change', () => (system.value = isDark.matches));
  effect(() => {
    const shown = theme.value === 'system' ? (system.value ? 'dark' : 'light') : theme.value;
    document.documentElement.dataset['theme'] = shown;
  });
}
