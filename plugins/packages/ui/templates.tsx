/** Lists the templates of all catalogs, and lets an admin manage the catalogs. */
import { useSignal } from '@preact/signals';
import { count } from '../../../crdt/listed.ts';
import { actionNotice, type Action } from '../../../daemon/ui/actions/action.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { useAnswer } from '../../../daemon/ui/data/requests.ts';
import { cluster } from '../../../daemon/ui/data/store.ts';
import { AdminAction, AdminButton, Button } from '../../../daemon/ui/parts/buttons.tsx';
import { Filter, filtered } from '../../../daemon/ui/parts/filters.tsx';
import { Field, optionalText, RequestForm } from '../../../daemon/ui/parts/forms.tsx';
import { Card, Table, withNote } from '../../../daemon/ui/parts/page.tsx';
import { Problem } from '../../../daemon/ui/parts/status.tsx';
import { Commit } from '../../../daemon/ui/projects/deployment-parts.tsx';
import { at, route } from '../../../daemon/ui/route.ts';
import type { CatalogRow, TemplateList, TemplateRow } from '../answers.ts';
import { Install } from './install.tsx';

const pageSize = 24;
const publicCatalog = { name: 'coolify', url: 'https://github.com/coollabsio/coolify.git' };

export default function Templates() {
  const [template, updated] = ['template', 'update'].map((name) => route.value.query.get(name));
  return template ? (
    <Install key={`${template} ${updated}`} template={template} updated={updated ?? null} />
  ) : (
    <Gallery />
  );
}

function Gallery() {
  const shown = useSignal(pageSize);
  const { answer, problem } = useAnswer('project/templates', {}, cluster()?.newestEdit ?? null);
  if (answer.value === null)
    return problem.value ? <Problem text={problem.value} /> : <p class="muted">Loading…</p>;
  const { catalogs, templates } = answer.value;
  const word = route.value.query.get('find')?.trim().toLowerCase() ?? '';
  const rankOf = ({ name }: TemplateRow): number =>
    Number(!name.toLowerCase().includes(`/${word}`));
  const found = filtered(templates, ({ name, description, category, tags }) => [
    name,
    description,
    category,
    ...tags,
  ]).toSorted((a, b) => rankOf(a) - rankOf(b));
  return (
    <>
      {templates.length > 0 && (
        <div class="over-list">
          <Filter label="Search templates" hint="name, category, purpose" />
          <span class="muted" role="status">
            {count(found.length, 'template')}
          </span>
        </div>
      )}
      {found.length > 0 && (
        <ul class="tiles templates" aria-label="Templates">
          {found.slice(0, shown.value).map(({ name, description, category }) => (
            <li key={name} class="card">
              <div class="tile-head">
                <a class="name" href={at(['services', 'new'], { by: 'template', template: name })}>
                  {catalogs.length === 1 ? name.split('/')[1] : name}
                </a>
                {category && <span class="tag clipped">{category}</span>}
              </div>
              <p class="muted">{description}</p>
            </li>
          ))}
        </ul>
      )}
      {found.length > shown.value && <Button onClick={() => (shown.value *= 4)}>Show more</Button>}
      <Catalogs catalogs={catalogs} />
    </>
  );
}

function Catalogs({ catalogs }: Pick<TemplateList, 'catalogs'>) {
  const add = (
    <AdminButton
      label="Add catalog…"
      class={catalogs.length === 0 ? 'main' : ''}
      opens={<CatalogDialog isFirst={catalogs.length === 0} />}
    />
  );
  return (
    <Card title="Catalogs" class="about" beside={add}>
      <Table
        label="Catalogs"
        rows={catalogs}
        by="name"
        empty="A catalog is a Git repository of templates, such as the one that Coolify publishes. Trellis contacts none until an admin adds it."
      >
        {(row) => ({
          Catalog: withNote(<b>{row.name}</b>, row.url),
          Details: row.problem ?? count(row.count, 'template'),
          Commit: <Commit of={row.commit} />,
          Actions: (
            <div class="buttons">
              <AdminButton label="Update…" opens={<CatalogDialog known={row} />} />
              <AdminAction label="Remove…" {...removal(row)} />
            </div>
          ),
        })}
      </Table>
    </Card>
  );
}

function removal({ name }: CatalogRow): Action {
  return {
    title: `Remove catalog ${name}`,
    call: 'project/catalog',
    params: { name, rm: true },
    hasNoPlan: true,
    about: ['The projects that were made from its templates keep running.'],
    word: 'Remove',
    done: `Removed catalog ${name}`,
  };
}

function CatalogDialog({
  known,
  isFirst,
}: {
  readonly known?: CatalogRow;
  readonly isFirst?: boolean;
}) {
  const initial = known ?? (isFirst ? publicCatalog : { name: '', url: '' });
  const [name, url] = [useSignal(initial.name), useSignal(initial.url)];
  const [branch, path, credentials] = [useSignal(''), useSignal(''), useSignal('')];
  const save = async (): Promise<void> => {
    const row = await callApi('project/catalog', {
      name: name.value.trim(),
      url: url.value,
      branch: optionalText(branch),
      path: optionalText(path),
      credentials: optionalText(credentials),
    });
    actionNotice.value = {
      text: `Catalog ${row.name} has ${count(row.count, 'template')}`,
      hash: null,
    };
  };
  return (
    <RequestForm
      title={known ? `Update catalog ${known.name}` : 'Add catalog'}
      word="Read the repository"
      busyWord="Reading…"
      onSubmit={save}
    >
      {!known && <Field label="Name" text={name} />}
      <Field label="Clone URL" text={url} />
      <Field label="Branch" text={branch} placeholder={known?.branch ?? 'Default branch'} />
      <Field label="Directory" text={path} placeholder={known?.path ?? 'Found automatically'} />
      <Field
        label="Credentials"
        text={credentials}
        isPassword
        hint="USER:TOKEN, for a private repository. They are not stored."
      />
    </RequestForm>
  );
}
