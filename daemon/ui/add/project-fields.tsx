/** The fields that every source of a new project has: its name, its role and its domain. */
import type { Signal } from '@preact/signals';
import { useSites, servicesIn } from '../projects/summary.tsx';
import { readSiteName } from '../../../crdt/addresses/site-name.ts';
import { clusterName } from '../../../crdt/compose/project-name.ts';
import type { ServiceOutline } from '../../answers/project-needs.ts';
import { notifyFailure } from '../actions/action.ts';
import { ApiError, callApi } from '../data/api.ts';
import { draft } from '../data/drafts.ts';
import { currentRoles } from '../data/store.ts';
import { Check, Field, SelectField, Select } from '../parts/forms.tsx';
import { Card } from '../parts/page.tsx';
import { databasePorts } from '../services/open-ports.ts';

export function nameFault(name: string): string | undefined {
  if (!/^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$/.test(name))
    return 'Use up to 40 lowercase letters, digits and hyphens';
  return servicesIn(name).length > 0 ? 'A project with this name already exists' : undefined;
}

/** Shown only if there is a choice. */
export function RoleField({ role }: { readonly role: Signal<string> }) {
  const roles = currentRoles();
  if (roles.length < 2) return null;
  return (
    <SelectField
      label="Run on the hosts with role"
      value={role}
      choices={[['', 'Choose…'], ...roles]}
    />
  );
}

export function whyNoRole(role: string): string | undefined {
  return role === '' && currentRoles().length > 1 ? 'Choose a role' : undefined;
}

export function domainFault(text: string): string | undefined {
  const read = readSiteName(text);
  return text.trim() === '' || ('name' in read && !read.name.startsWith(':'))
    ? undefined
    : 'Enter a domain such as app.example.com';
}

export function HttpsCheck({ tls }: { readonly tls: Signal<string> }) {
  return (
    <Check
      word="Get an HTTPS certificate. The domain's DNS record must point to your hosts."
      isOn={tls.value !== 'off'}
      onChange={(isOn) => (tls.value = isOn ? 'acme' : 'off')}
    />
  );
}

export interface SiteChoice {
  readonly domain: string;
  /** The name in the Compose file. */
  readonly service: string;
  readonly port: number;
  readonly tls: 'acme' | 'off';
}

/** The state of the domain's fields. The service and the port default to the first that a browser could use. */
export function domainForm(begin: string, services: readonly ServiceOutline[]) {
  const taken = useSites().data ?? [];
  const [domain, service, port, tls] = [
    draft(`${begin}domain`),
    draft(`${begin}service`),
    draft(`${begin}domain port`),
    draft(`${begin}tls`, 'acme'),
  ];
  const webPort = (one: ServiceOutline | undefined): number | undefined =>
    one?.ports.find((number) => !databasePorts.has(number));
  const chosen =
    services.find(({ name }) => name === service.value) ??
    services.find((one) => webPort(one) !== undefined) ??
    services.find(({ name }) => /web|app|front/.test(name)) ??
    services[0];
  const number = port.value.trim() === '' ? webPort(chosen) : Number(port.value);
  const isWanted = domain.value.trim() !== '' && chosen !== undefined;
  const isPort = Number.isInteger(number) && number! > 0 && number! < 65_536;
  const read = readSiteName(domain.value);
  // The site is added after the deployment, so the daemon's refusal would come late.
  const other = 'name' in read ? taken.find(({ name }) => name === read.name) : undefined;
  const faults = {
    domain: other ? `This domain already leads to ${other.service}` : domainFault(domain.value),
    port: isWanted && !isPort ? 'Enter the port on which the service listens' : undefined,
  };
  const site: SiteChoice | null = isWanted
    ? {
        domain: domain.value.trim(),
        service: chosen.name,
        port: number!,
        tls: tls.value === 'off' ? 'off' : 'acme',
      }
    : null;
  return {
    fields: { domain, service, port, tls },
    services,
    chosen,
    number,
    faults,
    site,
    not: faults.domain ?? faults.port,
  };
}

export function DomainFields({
  fields,
  services,
  chosen,
  number,
  faults,
}: ReturnType<typeof domainForm>) {
  return (
    <Card title="Domain" class="about">
      <div class="fields three">
        <Field
          label="Domain"
          text={fields.domain}
          placeholder="app.example.com"
          hint="Optional. You can also add one later."
          fault={faults.domain}
        />
        <label>
          Service
          <Select
            value={chosen?.name ?? ''}
            choices={services.map(({ name }) => name)}
            onChange={(name) => (fields.service.value = name)}
          />
        </label>
        <Field
          label="Container port"
          text={fields.port}
          placeholder={String(number ?? '')}
          fault={faults.port}
        />
      </div>
      <HttpsCheck tls={fields.tls} />
    </Card>
  );
}

/** Adds the domain of a project that has just been applied. A failure leaves the project as it is. */
export async function addSite(
  project: string,
  { service, port, ...site }: SiteChoice,
): Promise<void> {
  try {
    await callApi('site/add', {
      ...site,
      service: clusterName(project, service),
      port: String(port),
      noWait: true,
    });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    notifyFailure(`Deployed ${project}, but adding ${site.domain}`, error.message);
  }
}
