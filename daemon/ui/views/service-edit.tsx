/** Edits the desired state of one service in the Trellis file format. */
import { DesiredStateEditor } from '../add/desired-state-editor.tsx';
import { pastedIntoFile } from '../add/pasted.ts';
import { store } from '../data/store.ts';
import { at, route } from '../route.ts';
import { exportService } from '../services/export-service.ts';
import { composeProjectOf, projectOf } from '../services/list-order.ts';
import type { PreparedFile } from '../add/file-plan.ts';

export default function ServiceEdit() {
  const name = route.value.path[1] ?? '';
  const prepare = async (text: string, was: string): Promise<PreparedFile> => {
    const source = store.services.row(name)?.source || undefined;
    return { params: { text, was, fileName: name, source }, notes: [] };
  };
  return (
    <>
      <h1>
        <a href={at(['services'])}>Services</a> / <a href={at(['services', name])}>{name}</a> / Edit
      </h1>
      <DesiredStateEditor
        name={name}
        label={`Desired state of ${name}`}
        fileName={name}
        load={(signal) => exportService(name, signal)}
        missing={`Service not found: ${name}`}
        bring={prepare}
        next={at(['services', name])}
        onPasted={pastedIntoFile}
      >
        <Origin name={name} />
      </DesiredStateEditor>
    </>
  );
}

/** Warns that the service was created from a file, which this edit does not update. */
function Origin({ name }: { readonly name: string }) {
  const row = store.services.row(name);
  const source = row === undefined ? '' : projectOf(row);
  if (row === undefined || source === '') return null;
  const project = composeProjectOf(row);
  return (
    <p class="muted">
      {name} was created from <code>{source}</code>. Make the same change in that file, or its next
      apply will be rejected unless you choose to overwrite this change.
      {project !== null && (
        <>
          {' '}
          <a href={at(['projects', project, 'edit'])}>Edit project {project} as a Compose file</a>
        </>
      )}
    </p>
  );
}
