/** The action buttons on a service's page. */
import externalLink from 'icon:external-link';
import type { LiveService } from '../../live/topics.ts';
import { missingPermission } from '../data/permissions.ts';
import { store } from '../data/store.ts';
import { confirmAction } from '../actions/action.ts';
import { Icon } from '../parts/icon.tsx';
import { Menu } from '../parts/menu.tsx';
import { at, route, setQuery } from '../route.ts';
import type { Details } from './details.ts';
import { composeProjectOf } from './list-order.ts';
import { openPorts } from './open-ports.ts';
import { ScaleDialog } from './scale-dialog.tsx';
import { askToRemove } from './removal.ts';
import { restart, start, stop } from './service-actions.ts';

const linksMax = 3;

interface ServiceButtonsProps {
  readonly row: LiveService;
  readonly details: Details | null;
}

export function ServiceButtons({ row, details }: ServiceButtonsProps) {
  const { name, enabled, exclusive } = row;
  const project = composeProjectOf(row);
  const isScaling = route.value.query.get('do') === 'scale';
  const not = missingPermission('operator');
  const notScaled =
    not ?? (exclusive ? 'An exclusive service runs only one instance at a time' : undefined);
  return (
    <div class="buttons">
      {details !== null && <OpenLinks row={row} details={details} />}
      <button
        type="button"
        disabled={notScaled !== undefined || details === null}
        title={notScaled}
        onClick={() => setQuery({ do: 'scale' })}
      >
        Scale
      </button>
      <button
        type="button"
        disabled={not !== undefined || !enabled}
        title={not ?? (enabled ? undefined : 'The service is stopped')}
        onClick={() => confirmAction(restart(name))}
      >
        Restart
      </button>
      <a
        class="button"
        href={at(project === null ? ['services', name, 'edit'] : ['projects', project, 'edit'])}
      >
        Edit
      </a>
      <Menu
        label={`More actions for ${name}`}
        entries={[
          enabled
            ? { word: 'Stop', not, act: () => confirmAction(stop(name)) }
            : { word: 'Start', not, act: () => confirmAction(start(name)) },
          {
            word: 'Remove…',
            not: not ?? (details === null ? 'The service details are still loading' : undefined),
            act: () => void (details === null ? undefined : askToRemove(details)),
          },
        ]}
      />
      {isScaling && notScaled === undefined && details !== null && (
        <ScaleDialog details={details} onClose={() => setQuery({ do: null })} />
      )}
    </div>
  );
}

function OpenLinks({ row, details }: { readonly row: LiveService; readonly details: Details }) {
  const runs = row.marks
    .filter(({ condition }) => condition === 'running')
    .flatMap(({ host }) => host ?? []);
  const links = openPorts(details, { here: location.hostname, runs, hosts: store.hosts.all() });
  return (
    <>
      {links.slice(0, linksMax).map(({ port, address }) => (
        <a key={port} class="button" href={address} target="_blank" rel="noreferrer">
          Open :{port}
          <Icon shapes={externalLink} />
        </a>
      ))}
    </>
  );
}
