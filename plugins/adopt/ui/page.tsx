/** The view of the Docker Compose projects on the host that serves the page. */
import { useSignal } from '@preact/signals';
import { ActionForm, Field, Switch } from '../../../daemon/ui/parts/forms.tsx';
import { AdminButton } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { selectedEnv } from '../../../daemon/ui/data/environment.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { at } from '../../../daemon/ui/route.ts';
import { PageHead, Table } from '../../../daemon/ui/parts/page.tsx';

export default function Adopt() {
  if (selectedEnv === null) return <Candidates />;
  return (
    <>
      <PageHead title="Move in" />
      <p>Open this page on the host in {selectedEnv} that runs the project.</p>
    </>
  );
}

function Candidates() {
  const all = usePolled('project/adoptable', {}, 10_000);
  const empty =
    'No Docker Compose projects on this host. Open this page on the host that runs the project.';
  return (
    <>
      <PageHead title="Move in" of={all} />
      <Table label="Docker Compose projects" isCard rows={all.data} by="name" empty={empty}>
        {({ name, directory, running, containers, isAdopted }) => ({
          Project: isAdopted ? <a href={at(['projects', name])}>{name}</a> : name,
          Directory: directory,
          Running: `${running} of ${containers}`,
          Actions: isAdopted ? (
            'Replaced by Trellis'
          ) : (
            <AdminButton opens={<AdoptDialog name={name} />} label="Adopt…" />
          ),
        })}
      </Table>
    </>
  );
}

function AdoptDialog({ name }: { readonly name: string }) {
  const [sites, force, role] = [useSignal(true), useSignal(false), useSignal('')];
  const importDirs = useSignal(false);
  const action: Action = {
    title: `Adopt ${name}`,
    call: 'project/adopt',
    params: {
      name,
      noSites: !sites.value,
      force: force.value,
      importDirs: importDirs.value,
      ...(role.value !== '' && { role: role.value.trim() }),
    },
    word: 'Adopt',
    done: `${name} now runs under Trellis`,
  };
  return (
    <ActionForm action={action}>
      <p>Keep this page open until the project has moved.</p>
      <Switch word="Replace its reverse proxy with sites" isOn={sites} />
      <Switch word="Also copy the host directories that would pin it" isOn={importDirs} />
      <Switch word="Accept the losses that the plan lists" isOn={force} />
      <Field label="Role" text={role} hint="Only needed if there are several" />
    </ActionForm>
  );
}
