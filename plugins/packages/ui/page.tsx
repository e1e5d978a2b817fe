/** The Packages view, which imports a shipped package or an uploaded one. */
import { useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { shippedNames } from '../names.ts';
import { Field, Switch } from '../../../daemon/ui/parts/forms.tsx';
import {
  FilePlan,
  type ApplyOptions,
  type PreparedFile,
} from '../../../daemon/ui/add/file-plan.ts';
import { openAppliedServices, PlanPart } from '../../../daemon/ui/add/plan-part.tsx';
import { base64 } from '../../../daemon/ui/data/bytes.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';
import { Problem } from '../../../daemon/ui/parts/status.tsx';

const uploads = {
  content: 'Package file',
  signature: 'Signature',
  hints: 'Hints',
  envFile: 'Variables',
} satisfies Partial<Params<'package/import'>>;

export default function Packages() {
  const plan = useMemo(() => new FilePlan(), []);
  const [name, role, project] = [useSignal(''), useSignal(''), useSignal('')];
  const [files, unsigned] = [useSignal<{ content?: string }>({}), useSignal(false)];
  const isShipped = shippedNames.includes(name.value);
  const params: Params<'package/import'> = {
    name: name.value,
    role: role.value || undefined,
    project: project.value || undefined,
    unsigned: unsigned.value || undefined,
    ...(!isShipped && files.value),
  };
  const of = JSON.stringify(params);
  const prepare = async (): Promise<PreparedFile> => ({
    operation: 'package/import',
    params,
    notes: [],
  });
  const look = (more?: ApplyOptions): void => void plan.look(of, prepare, more);
  const read = async (key: string, file: File | undefined): Promise<void> => {
    const bytes = file && base64(new Uint8Array(await file.arrayBuffer()));
    files.value = { ...files.value, [key]: bytes };
    if (key === 'content') name.value = file?.name ?? '';
  };
  return (
    <form class="add">
      <h1>Import a package</h1>
      <section class="card fields">
        <Field label="Name" text={name} choices={shippedNames} hint={shippedNames.join(', ')} />
        <Field label="Role" text={role} hint="Defaults to the role that the package prefers." />
        <Field label="Project" text={project} hint="To update a project, enter its name." />
        {Object.entries(uploads).map(([key, label]) => (
          <label key={key}>
            {label}
            <input type="file" onChange={(e) => void read(key, e.currentTarget.files?.[0])} />
          </label>
        ))}
        <Switch word="Allow unsigned" isOn={unsigned} />
      </section>
      <Problem text={plan.refusal.value?.errors.length ? plan.refusal.value.text : null} />
      <PlanPart
        {...{ plan, of, look, title: `Import ${name.value}`, done: `Imported ${name.value}` }}
        not={isShipped || files.value.content ? undefined : 'Choose a shipped package or a file'}
        forget={() => (files.value = {})}
        leave={(done) => openAppliedServices(done, '')}
      />
    </form>
  );
}
