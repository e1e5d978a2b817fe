/** Applies the light or dark theme, following the system setting unless the user has chosen one. */
import { effect, signal } from '@preact/signals';
import { saveToStorage } from './data/browser-storage.ts';

export type Theme = 'system' | 'light' | 'dark';

const place = 'trellis.theme';
const isDark = matchMedia('(prefers-color-scheme: dark)');

const stored = localStorage.getItem(place);

export const theme = signal<Theme>(stored === 'light' || stored === 'dark' ? stored : 'system');

export function followTheme(): void {
  const system = signal(isDark.matches);
  isDark.addEventListener('change', () => (system.value = isDark.matches));
  effect(() => {
    const shown = theme.value === 'system' ? (system.value ? 'dark' : 'light') : theme.value;
    document.documentElement.dataset['theme'] = shown;
    saveToStorage(localStorage, place, theme.value);
  });
}
