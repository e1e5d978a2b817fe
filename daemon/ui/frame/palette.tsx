/** The command palette, which searches services, hosts, views and actions. Ctrl+K or '/' opens it. */
import { signal, useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { missingPermission } from '../data/permissions.ts';
import { store } from '../data/store.ts';
import { confirmAction } from '../actions/action.ts';
import { addKeys } from '../keys.ts';
import { Dialog } from '../parts/dialog.tsx';
import { focusHeading } from '../parts/view-focus.ts';
import { at, go } from '../route.ts';
import { find, type SearchResult } from './find.ts';
import { allowedPages } from './pages.ts';

export const isOpen = signal(false);

export function followPaletteKey(): void {
  document.addEventListener('keydown', (event) => {
    if (event.key.toLowerCase() !== 'k' || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    isOpen.value = !isOpen.value;
  });
  addKeys([{ keys: '/', word: 'Search', act: () => (isOpen.value = true) }]);
}

export function Palette() {
  return isOpen.value ? <Open /> : null;
}

function Open() {
  const text = useSignal('');
  const chosen = useSignal(0);
  const found = find(text.value, {
    pages: allowedPages(),
    services: store.services.all(),
    hosts: store.hosts.all(),
    not: missingPermission('operator'),
  });
  const index = Math.min(chosen.value, found.length - 1);
  useEffect(() => {
    document.getElementById(`found-${index}`)?.scrollIntoView({ block: 'nearest' });
  }, [index]);
  const open = (one: SearchResult | undefined): void => {
    if (one === undefined || one.not !== undefined) return;
    isOpen.value = false;
    const { opens } = one;
    // Open the confirmation dialog only after the search dialog has closed and restored the focus, so that the focus
    // returns to the same element afterward.
    if ('call' in opens) requestAnimationFrame(() => confirmAction(opens));
    else {
      go(at(opens.path, opens.query));
      scrollTo(0, 0);
      focusHeading();
    }
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === 'Enter') open(found[index]);
    else if (by !== undefined)
      chosen.value = (index + by + found.length) % Math.max(1, found.length);
    else return;
    event.preventDefault();
  };
  return (
    <Dialog title="Search" onClose={() => (isOpen.value = false)}>
      <input
        role="combobox"
        aria-label="Search for a service, host or action"
        aria-expanded="true"
        aria-controls="found"
        aria-activedescendant={found.length > 0 ? `found-${index}` : undefined}
        autofocus
        value={text}
        onInput={(event) => {
          text.value = event.currentTarget.value;
          chosen.value = 0;
        }}
        onKeyDown={onKeyDown}
      />
      <ul id="found" role="listbox" aria-label="Results" class="found">
        {found.map((one, i) => (
          <li
            key={`${one.kind} ${one.word}`}
            id={`found-${i}`}
            role="option"
            aria-selected={i === index}
            aria-disabled={one.not !== undefined}
            onClick={() => open(one)}
          >
            <span>{one.word}</span>
            <span class="muted">{one.not ?? one.kind}</span>
          </li>
        ))}
      </ul>
      {found.length === 0 && <p class="muted">No results.</p>}
    </Dialog>
  );
}
