/** The domains of a project, on its page. */
import { siteCells } from './page.tsx';
import { useSignal } from '@preact/signals';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { useSites, servicesIn } from '../../../daemon/ui/projects/summary.tsx';
import { databasePorts } from '../../../daemon/ui/services/open-ports.ts';
import { at } from '../../../daemon/ui/route.ts';
import { OperatorButton } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { optionalText, ActionForm, Field, SelectField } from '../../../daemon/ui/parts/forms.tsx';
import { PageOrCard, Table } from '../../../daemon/ui/parts/page.tsx';

export default function Domains({ project }: ProjectProps) {
  const { data, problem } = useSites();
  const names = servicesIn(project).map(({ name }) => name);
  const rows = data?.filter(({ service }) => names.includes(service));
  const add = <OperatorButton opens={<DomainForm project={project} />}>Add domain…</OperatorButton>;
  return (
    <PageOrCard title="Domains" project={project} of={{ data, problem }} buttons={add}>
      <Table label="Sites" rows={rows} by="name" empty="No domain leads to this project yet.">
        {(row) => siteCells(row, problem === null)}
      </Table>
    </PageOrCard>
  );
}

function DomainForm({ project }: ProjectProps) {
  const services = servicesIn(project);
  const likely = services.find(({ ports }) =>
    ports.some(({ container }) => !databasePorts.has(container)),
  );
  const [domain, port, tls] = [useSignal(''), useSignal(''), useSignal('acme')];
  const service = useSignal(likely?.name ?? '');
  const name = domain.value.trim();
  const action: Action = {
    title: `Add domain ${name}`,
    call: 'site/add',
    params: {
      domain: name,
      service: service.value,
      port: optionalText(port),
      tls: tls.value,
      noWait: true,
    },
    isToldInLines: true,
    word: 'Add domain',
    done: `Added ${name}`,
  };
  return (
    <ActionForm title="Add domain" action={action}>
      <Field label="Domain" text={domain} placeholder="shop.example.com" />
      <SelectField
        label="Service"
        value={service}
        choices={[['', 'Choose…'], ...services.map((one) => one.name)]}
      />
      <Field
        label="Port"
        text={port}
        hint="The container port, unless the service declares exactly one"
      />
      <SelectField
        label="Certificate"
        value={tls}
        choices={[
          ['acme', 'Automatic (HTTPS)'],
          ['off', 'None (plain HTTP)'],
        ]}
      />
      <a href={at(['sites', 'new'], { service: service.value, domain: name })}>More options</a>
    </ActionForm>
  );
}
