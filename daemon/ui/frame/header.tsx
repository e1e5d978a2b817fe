/** The page header, with the product's and the cluster's names, the search button and the logged-in operator. */
import search from 'icon:search';
import user from 'icon:user';
import { session } from '../data/session.ts';
import { cluster } from '../data/store.ts';
import { Icon } from '../parts/icon.tsx';
import { Menu } from '../parts/menu.tsx';
import { at, route } from '../route.ts';
import { otherEnvironments } from './environments.ts';
import { isOpen } from './palette.tsx';
import { selectedEnv, selectEnv } from '../data/environment.ts';
import { Button } from '../parts/buttons.tsx';
import { Mark } from './mark.tsx';

export function Header() {
  const known = cluster();
  return (
    <header>
      <a class="brand" href={at([])}>
        <Mark />
        <b>Trellis</b>
        {known && <span>{`${known.name} / ${known.env}`}</span>}
      </a>
      <Environments />
      <Button class="find" aria-label="Search… Ctrl K" onClick={() => (isOpen.value = true)}>
        <Icon shapes={search} />
        <span>Search…</span>
        <kbd>Ctrl K</kbd>
      </Button>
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

/** Switches to an environment that this host can show, or else to the web UI of one of its hosts. */
function Environments() {
  const known = cluster();
  const here = known?.environments ?? [];
  const [home = "This host's environment", ...earlier] = here;
  const entries = [
    // Switching back must not depend on the stream, which fails if the selected environment is forbidden or removed.
    ...[null, ...earlier]
      .filter((env) => env !== selectedEnv)
      .map((env) => ({
        word: env ?? home,
        act: () => selectEnv(env, at(route.peek().path.slice(0, 1))),
      })),
    ...[...(known === undefined ? [] : otherEnvironments(known))]
      .filter(([name]) => !here.includes(name))
      .map(([name, { host, address }]) => ({
        word: `${name} (on ${host})`,
        act: () => location.assign(`https://${address}/ui/`),
      })),
  ];
  return entries.length === 0 ? null : (
    <Menu label="Switch environment" word="Switch" entries={entries} />
  );
}
