/** The action buttons on a service's page. */
import externalLink from 'icon:external-link';
import { useSignal } from '@preact/signals';
import { count } from '../../../crdt/listed.ts';
import type { LiveService } from '../../answers/live.ts';
import { missingPermission } from '../data/permissions.ts';
import { store } from '../data/store.ts';
import { bound, ActionForm } from '../parts/forms.tsx';
import { Icon } from '../parts/icon.tsx';
import { Menu } from '../parts/menu.tsx';
import { at, route, setQuery } from '../route.ts';
import type { Details } from './details.ts';
import { composeProjectOf, mayScale } from './list-order.ts';
import { openPorts } from './open-ports.ts';
import { askToRemove } from './removal.ts';
import { serviceAction, scaleTo } from './service-actions.ts';
import { Button, ActionButton } from '../parts/buttons.tsx';
import { ButtonLink } from '../parts/links.tsx';

const linksMax = 3;

interface ServiceButtonsProps {
  readonly row: LiveService;
  readonly details: Details | null;
}

export function ServiceButtons({ row, details }: ServiceButtonsProps) {
  const { name, enabled } = row;
  const project = composeProjectOf(row);
  const isScaling = route.value.query.get('do') === 'scale';
  const not = missingPermission('operator');
  const notScaled =
    not ?? (mayScale(row) ? undefined : 'An exclusive service runs only one instance at a time');
  const runs = row.marks.flatMap((mark) => (mark.condition === 'running' ? (mark.host ?? []) : []));
  const hosts = store.hosts.all();
  const hasRole = hosts.some(({ isSelf, roles }) => isSelf && roles.includes(row.role));
  const around = { here: hasRole ? location.hostname : null, runs, hosts };
  const links = details && openPorts(details, around);
  return (
    <div class="buttons">
      {links?.slice(0, linksMax).map(({ port, address }) => (
        <a key={port} class="button" href={address} target="_blank" rel="noreferrer">
          Open :{port}
          <Icon shapes={externalLink} />
        </a>
      ))}
      <Button not={notScaled} disabled={details === null} onClick={() => setQuery({ do: 'scale' })}>
        Scale
      </Button>
      <ActionButton
        of={serviceAction('restart', name)}
        not={enabled ? undefined : 'The service is stopped'}
      >
        Restart
      </ActionButton>
      <ButtonLink
        href={at(project === null ? ['services', name, 'edit'] : ['projects', project, 'edit'])}
      >
        Edit
      </ButtonLink>
      <Menu
        label={`More actions for ${name}`}
        entries={[
          enabled
            ? { word: 'Stop', not, act: serviceAction('stop', name) }
            : { word: 'Start', not, act: serviceAction('start', name) },
          {
            word: 'Remove…',
            not: not ?? (details === null ? 'The service details are still loading' : undefined),
            act: () => void (details === null ? undefined : askToRemove(details)),
          },
        ]}
      />
      {isScaling && notScaled === undefined && details !== null && (
        <ScaleDialog details={details} />
      )}
    </div>
  );
}

const countMax = 10_000;

/** A dialog that asks for the new number of instances and then shows the plan. */
function ScaleDialog({ details }: { readonly details: Details }) {
  const { name, spec, desired } = details;
  const { perRole, perHost } = spec.count;
  const isPerHost = perRole === undefined;
  const range = perRole ?? perHost;
  const now = range === undefined ? 1 : range.max;
  const wanted = useSignal(String(now));
  const isSame = wanted.value === String(now) && range?.min === range?.max;
  const onClose = (): void => setQuery({ do: null });
  const action = scaleTo(name, wanted.value, isPerHost);
  return (
    <ActionForm action={action} disabled={isSame} title={`Scale ${name}`} onClose={onClose}>
      <label>
        {isPerHost ? `Instances per host with role ${spec.role}` : 'Instances'}
        <input type="number" min={0} max={countMax} required autofocus {...bound(wanted)} />
      </label>
      <p class="muted">Currently set to {count(desired, 'instance')}.</p>
    </ActionForm>
  );
}
