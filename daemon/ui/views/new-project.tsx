/** The page that creates a project. Plugins add sources to those of the core. */
import { pluginPages } from '../../../plugins/generated/ui.ts';
import { hasPermission } from '../data/permissions.ts';
import { lazy } from '../parts/lazy.tsx';
import { PageHead } from '../parts/page.tsx';
import type { ProjectSource } from '../plugin-page.ts';
import { at, route } from '../route.ts';

const own: readonly ProjectSource[] = [
  {
    by: 'file',
    title: 'Compose file',
    about: 'Upload or paste a file',
    load: () => import('../add/add-by-file.tsx'),
  },
  {
    by: 'image',
    title: 'Docker image',
    about: 'Run a single container',
    load: () => import('../add/add-by-form.tsx'),
  },
];

const sources = pluginPages
  .flatMap(({ inNewProject }) => inNewProject ?? [])
  .toSorted((a, b) => a.by.localeCompare(b.by))
  .concat(own)
  .map((source) => ({ ...source, View: lazy(source.load) }));

export default function NewProject() {
  const allowed = sources.filter(({ access }) => access === undefined || hasPermission(access));
  const chosen = allowed.find(({ by }) => by === route.value.query.get('by')) ?? allowed[0]!;
  return (
    <div class="new-project">
      <PageHead
        under="Projects"
        title={route.value.query.has('update') ? 'Update project' : 'New project'}
      />
      <div class="sources" role="group" aria-label="Source of the project">
        {allowed.map(({ by, title, about }) => (
          <a
            key={by}
            class="card"
            href={at(['services', 'new'], { by })}
            aria-current={by === chosen.by ? 'true' : undefined}
          >
            <b>{title}</b>
            <small>{about}</small>
          </a>
        ))}
      </div>
      <chosen.View key={chosen.by} />
    </div>
  );
}
