/**
 * Generates the manual's reference for the desired-state file from the field tables in `crdt/kinds/`. A test compares
 * the two, so run `npm run generate` after changing a table.
 */
import {
  fileReference,
  type FieldReference,
  type KindReference,
} from '../../crdt/kinds/reference.ts';

export const fileDocsFile = new URL('../../daemon/docs/reference/file-format.md', import.meta.url);

const head = `# The desired-state file

This page lists every field of Trellis's own file format for roles, storage and services. Apply a file, in YAML or JSON, with \`trellis apply -f FILE\`.
A [Compose file](compose.md) is enough for most projects.

\`\`\`yaml
apiVersion: trellis/v1
roles:
  web: {}
services:
  site:
    role: web
    image: demo/site:1
    ports: [{ name: http, container: 80, host: 8080 }]
\`\`\`

- Each section maps names to objects. A name has 1 to 63 lowercase letters, digits and dashes.
- An omitted field gets its default value, including when you remove it from the file and apply again.
- An unknown field is rejected, and the error gives its line number. Fields that start with \`x-\` are ignored, so you can use them for anchors (\`&name\`) and notes.
- A field that requires a *feature level* is rejected until the environment is at that level (\`trellis env set level N\`), because hosts with an older release do not support it.
- ⟳ marks fields that recreate running containers when they change.

\`trellis help file\` prints the same reference, and \`trellis help file services.ports\` explains one field. This page is generated from the tables in \`crdt/kinds/\` by
\`npm run generate\`.

## Editor support

\`\`\`sh
trellis help file --schema > trellis.schema.json
\`\`\`

Add this as the first line of your file to get completion, field descriptions and validation in editors that use the YAML language server:

\`\`\`yaml
# yaml-language-server: $schema=./trellis.schema.json
\`\`\`

The schema accepts only one notation for numbers, durations and booleans. \`apply\` also accepts others, such as \`'8080'\` or \`yes\`.
`;

export function renderFileDocs(): string {
  return [head, ...fileReference().map(sectionOf)].join('\n');
}

/** Renders the section for one kind of object. Nested fields that services and storage share are documented only once. */
function sectionOf(
  { name, about, fields }: KindReference,
  place: number,
  kinds: readonly KindReference[],
): string {
  const before = kinds.slice(0, place).flatMap((kind) => kind.fields);
  const isDocumented = (field: FieldReference): boolean =>
    before.some((one) => one.name === field.name && one.fields.length === field.fields.length);
  const nested = fields.filter((field) => field.fields.length > 0 && !isDocumented(field));
  return [`## \`${name}\``, '', about, '', tableOf(fields), ...nested.flatMap(partsOf)].join('\n');
}

function partsOf(field: FieldReference): readonly string[] {
  const words = field.isList ? 'Each item has these fields:' : 'It has these fields:';
  return [`### \`${field.path}\``, '', words, '', tableOf(field.fields)];
}

function tableOf(fields: readonly FieldReference[]): string {
  const rows = fields.map((field) => {
    const { name, about, type, isRequired, default: value, level, change, example } = field;
    let text = about;
    if (isRequired) text += ' Required.';
    if (value !== null) text += ` Default: \`${value}\`.`;
    if (level > 1) text += ` Requires feature level ${level}.`;
    const title = `\`${name}\`${change === 'restart' ? ' ⟳' : ''}`;
    const cells = [title, text, type, example === null ? '' : `\`${example}\``];
    return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  });
  return ['| Field | Description | Type | Example |', '|---|---|---|---|', ...rows, ''].join('\n');
}
