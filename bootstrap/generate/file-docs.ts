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
- ⟳ marks fields that recreate running containers when they change.

\`trellis help file\` prints the same reference, and \`trellis help file services.ports\` explains one field, with its [feature level](releases.md#feature-levels).
This page is generated from \`crdt/kinds/\`.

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
  return [`## \`${name}\``, '', about, '', listOf(fields), ...nested.flatMap(partsOf)].join('\n');
}

function partsOf(field: FieldReference): readonly string[] {
  return [`### \`${field.path}\``, '', listOf(field.fields)];
}

function listOf(fields: readonly FieldReference[]): string {
  const items = fields.map((field) => {
    const { name, about, type, isRequired, default: value, change, example } = field;
    const facts = [
      // The article and "true or false" read well in an error message, but not in a list.
      type === 'true or false' ? 'boolean' : type.replace(/^an? /, ''),
      ...(isRequired ? ['required'] : []),
      ...(value === null ? [] : [`default \`${value}\``]),
    ];
    const isObvious = example === null || type === 'true or false';
    const sample = isObvious ? '' : ` \`${example}\``;
    return `- **\`${name}\`**${change === 'restart' ? ' ⟳' : ''} (${facts.join('; ')}): ${about}${sample}`;
  });
  return [...items, ''].join('\n');
}
