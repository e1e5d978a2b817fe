/** The view of the Docker Compose projects on the host that serves the page. */
import { useSignal } from '@preact/signals';
import type { Candidate } from '../answers.ts';
import {
  ActionForm,
  AdminButton,
  Field,
  notice,
  Switch,
  type Action,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import { usePolled } from '../../../daemon/sdk/ui-data.ts';
import { DataTable, Empty, PageHead, Row } from '../../../daemon/sdk/ui-parts.ts';

export default function Adopt() {
  const all = usePolled('project/adoptable', {}, 10_000, notice.value?.text ?? '');
  const chosen = useSignal<string | null>(null);
  return (
    <>
      <PageHead title="Move in" of={all} />
      {all.data?.length === 0 && (
        <Empty title="No Docker Compose projects on this host">
          Open this page on the host that runs the project.
        </Empty>
      )}
      {Boolean(all.data?.length) && (
        <DataTable
          label="Docker Compose projects"
          columns={['Project', 'Directory', 'Running', 'Actions']}
        >
          {all.data?.map(({ name, directory, running, containers, isAdopted }: Candidate) => (
            <Row
              key={name}
              cells={[
                name,
                directory,
                `${running} of ${containers}`,
                isAdopted ? (
                  'Replaced by Trellis'
                ) : (
                  <AdminButton onClick={() => (chosen.value = name)} label="Adopt…" />
                ),
              ]}
            />
          ))}
        </DataTable>
      )}
      {chosen.value !== null && (
        <AdoptDialog name={chosen.value} onClose={() => (chosen.value = null)} />
      )}
    </>
  );
}

function AdoptDialog({ name, onClose }: Closable & { readonly name: string }) {
  const [sites, force, role] = [useSignal(true), useSignal(false), useSignal('')];
  const action: Action = {
    title: `Adopt ${name}`,
    call: 'project/adopt',
    params: {
      name,
      noSites: !sites.value,
      force: force.value,
      ...(role.value !== '' && { role: role.value.trim() }),
    },
    word: 'Adopt',
    done: `${name} now runs under Trellis`,
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <p>Keep this page open until the project has moved.</p>
      <Switch word="Replace its reverse proxy with sites" isOn={sites} />
      <Switch word="Accept the losses that the plan lists" isOn={force} />
      <Field label="Role" text={role} hint="Only needed if there are several" />
    </ActionForm>
  );
}
