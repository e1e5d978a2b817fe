/** The form that names the site of a host, such as its data center. */
import { useSignal } from '@preact/signals';
import { failureDomainKeys, failureDomainOf } from '../../../crdt/failure-domains.ts';
import type { LiveHost } from '../../answers/live.ts';
import type { Action } from '../actions/action.ts';
import { store } from '../data/store.ts';
import { ActionForm, Field } from '../parts/forms.tsx';

export const siteHint =
  'A place whose hosts can fail together, such as a data center. Voters and copies are spread over the sites.';

export function knownSites(): readonly string[] {
  return [...new Set(store.hosts.all().map(failureDomainOf))].filter(Boolean).toSorted();
}

export function HostSite({ host }: { readonly host: LiveHost }) {
  const site = useSignal(failureDomainOf(host));
  const key = failureDomainKeys.find((one) => host.meta[one]) ?? 'dc';
  const action: Action = {
    title: `Set the site of ${host.name}`,
    call: 'host/set',
    params: { host: host.name, pairs: [`${key}=${site.value.trim()}`] },
    word: 'Save',
    done: `Saved the site of ${host.name}`,
  };
  return (
    <ActionForm action={action}>
      <Field label="Site" text={site} hint={siteHint} choices={knownSites()} />
    </ActionForm>
  );
}
