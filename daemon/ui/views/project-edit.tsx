/**
 * Edits a project as a Compose file that is generated from its current configuration. Only the fields that the user
 * changes are written.
 */
import { projectText } from '../../compose/compose-export.ts';
import { prepareEditedFile, composeCall } from '../add/prepare-file.ts';
import { DesiredStateEditor } from '../add/desired-state-editor.tsx';
import { useLoaded } from '../data/requests.ts';
import { Problem } from '../parts/status.tsx';
import { at, route } from '../route.ts';

export default function ProjectEdit() {
  const name = route.value.path[1] ?? '';
  const missing = `${name} is not a Compose project; edit its services individually`;
  const { value: was, problem } = useLoaded(name, missing, () =>
    projectText({ call: composeCall }, name),
  );
  return (
    <>
      <h1>
        <a href={at(['services'])}>Services</a> / {name} / Edit
      </h1>
      <Problem text={problem} />
      {was !== null && (
        <DesiredStateEditor
          key={was}
          name={name}
          label={`Compose file of ${name}`}
          fileName="compose.yaml"
          was={was}
          bring={(text) => prepareEditedFile(name, was, text)}
          next={at(['services'])}
        >
          <p class="muted">
            This is the current configuration of {name} with its variables substituted. The original
            Compose file is not updated, so make the same change there.
          </p>
        </DesiredStateEditor>
      )}
    </>
  );
}
