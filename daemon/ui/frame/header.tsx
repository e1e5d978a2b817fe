/** The page header, with the cluster name, the search button and the logged-in operator. */
import search from 'icon:search';
import user from 'icon:user';
import { session } from '../data/session.ts';
import { cluster } from '../data/store.ts';
import { Icon } from '../parts/icon.tsx';
import { Menu } from '../parts/menu.tsx';
import { at } from '../route.ts';
import { otherEnvironments } from './environments.ts';
import { isOpen } from './palette.tsx';

export function Header() {
  const known = cluster();
  return (
    <header>
      <a class="brand" href={at([])}>
        {known === undefined ? 'Trellis' : `${known.name} / ${known.env}`}
      </a>
      <Environments />
      <button
        type="button"
        class="find"
        aria-label="Search… Ctrl K"
        onClick={() => (isOpen.value = true)}
      >
        <Icon shapes={search} />
        <span>Search…</span>
        <kbd>Ctrl K</kbd>
      </button>
      <a
        class="who"
        href={at(['me'])}
        aria-label={`${session.value?.operator ?? ''}: sessions and preferences`}
      >
        <Icon shapes={user} />
        <span>{session.value?.operator}</span>
      </a>
    </header>
  );
}

function Environments() {
  const known = cluster();
  const others = known === undefined ? [] : [...otherEnvironments(known)];
  if (others.length === 0) return null;
  return (
    <Menu
      label="Switch environment"
      word="Switch"
      entries={others.map(([name, { host, address }]) => ({
        word: `${name} (on ${host})`,
        act: () => location.assign(`https://${address}/ui/`),
      }))}
    />
  );
}
