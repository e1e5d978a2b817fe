/**
 * Generates the manual's reference for the desired-state file from the field tables in `crdt/kinds/`. A test compares
 * the two, so run `node bootstrap/file-docs.ts` after changing a table.
 */
import { writeFileSync } from 'node:fs';
import { fileReference } from '../crdt/kinds/reference.ts';
import type { FieldReference, KindReference } from '../crdt/kinds/reference.ts';

export const fileDocsFile = new URL('../daemon/docs/file-format.md', import.meta.url);

const head = `# The desired-state file

How to describe roles, storage and services in Trellis's own format, and every field of it. \`trellis apply -f FILE\` takes such a file, as YAML or JSON. For one project on
one host a [Compose file](compose.md) is enough; this format also spreads services over many hosts.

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

- Each section maps names to objects. A name has 1 to 63 small letters, digits and dashes.
- An absent field has its default, also when you remove it from the file and apply again.
- An unknown field is refused with its line. Fields that begin with \`x-\` are ignored: use them for anchors (\`&name\`) and notes.
- A field with a *level* is refused until [the environment has that level](releases.md), because hosts of an earlier release do not know the field.
- ⟳ marks fields whose change replaces running containers.

\`trellis help file\` prints the same reference, and \`trellis help file services.ports\` one field. This page is made from the tables in \`crdt/kinds/\` by
\`node bootstrap/file-docs.ts\`.

## In an editor

\`\`\`sh
trellis help file --schema > trellis.schema.json
\`\`\`

With this first line in a file, editors with the YAML language server complete and explain its fields, and mark errors:

\`\`\`yaml
# yaml-language-server: $schema=./trellis.schema.json
\`\`\`

The schema accepts one way to write a number, a duration or a flag; \`apply\` accepts others too, such as \`'8080'\` or \`yes\`.
`;

export function renderFileDocs(): string {
  return [head, ...fileReference().map(sectionOf)].join('\n');
}

/**
 * Renders the section for one kind of object. Nested fields that services and storage share are documented only once.
 */
function sectionOf(
  { name, about, fields }: KindReference,
  place: number,
  kinds: readonly KindReference[],
): string {
  const before = kinds.slice(0, place).flatMap((kind) => kind.fields);
  const isTold = (field: FieldReference): boolean =>
    before.some((one) => one.name === field.name && one.fields.length === field.fields.length);
  const nested = fields.filter((field) => field.fields.length > 0 && !isTold(field));
  return [
    `## \`${name}\``,
    '',
    about,
    '',
    tableOf(fields),
    ...nested.flatMap((field) => partsOf(field)),
  ].join('\n');
}

function partsOf(field: FieldReference): readonly string[] {
  const words = field.isList ? 'Each item has these fields:' : 'It has these fields:';
  return [`### \`${field.path}\``, '', words, '', tableOf(field.fields)];
}

function tableOf(fields: readonly FieldReference[]): string {
  const rows = fields.map(
    ({ name, about, type, isRequired, default: value, level, change, example }) => {
      const notes = [
        isRequired ? 'Required.' : null,
        value === null ? null : `Default: \`${value}\`.`,
        level > 1 ? `Requires feature level ${level}.` : null,
      ].filter((note) => note !== null);
      const title = `\`${name}\`${change === 'restart' ? ' ⟳' : ''}`;
      const text = [about, ...notes].join(' ');
      return `| ${[title, text, type, example === null ? '' : `\`${example}\``].map(cell).join(' | ')} |`;
    },
  );
  return ['| Field | Description | Type | Example |', '|---|---|---|---|', ...rows, ''].join('\n');
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|');
}

if (import.meta.main) writeFileSync(fileDocsFile, renderFileDocs());
