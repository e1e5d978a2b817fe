/** The page that adds a service, either from an image or from a file. Both methods show a plan before applying it. */
import { AddByFile } from '../add/add-by-file.tsx';
import { AddByForm } from '../add/add-by-form.tsx';
import { at, route } from '../route.ts';
import { PageHead } from '../parts/page.tsx';

const ways = [
  { by: 'image', word: 'From an image' },
  { by: 'file', word: 'From a file' },
] as const;

export default function ServiceNew() {
  const by = route.value.query.get('by') === 'file' ? 'file' : 'image';
  return (
    <>
      <PageHead
        under={by === 'file' ? 'Projects' : 'Services'}
        title={by === 'file' ? 'New project' : 'Add service'}
      >
        <div class="ways" role="group" aria-label="How to add the service">
          {ways.map((way) => (
            <a
              key={way.by}
              class="button"
              href={at(['services', 'new'], way.by === 'file' ? { by: 'file' } : {})}
              {...(way.by === by ? { 'aria-current': 'true' } : {})}
            >
              {way.word}
            </a>
          ))}
        </div>
      </PageHead>
      {by === 'file' ? <AddByFile /> : <AddByForm />}
    </>
  );
}
