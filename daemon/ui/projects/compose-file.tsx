/**
 * Edits a project as a Compose file that is generated from its current configuration. Only the fields that the user
 * changes are written.
 */
import { projectText } from '../../compose/compose-export.ts';
import { prepareEditedFile, composeCall } from '../add/prepare-file.ts';
import { DesiredStateEditor } from '../add/desired-state-editor.tsx';
import { at } from '../route.ts';
import type { ProjectProps } from '../plugin-page.ts';

export default function ComposeFile({ project: name }: ProjectProps) {
  return (
    <DesiredStateEditor
      key={name}
      name={name}
      label={`Compose file of ${name}`}
      fileName="compose.yaml"
      load={() => projectText({ call: composeCall }, name)}
      missing={`${name} is not a Compose project; edit its services individually`}
      bring={(text, was) => prepareEditedFile(name, was, text)}
      next={at(['projects', name])}
    >
      <p class="muted">
        This file is generated from the configuration of {name}, so variables are substituted and
        comments are not kept. If you deploy from your own file, make the same edit there.
      </p>
    </DesiredStateEditor>
  );
}
