/** Formats catalogs and templates. */
import { count } from '../../crdt/listed.ts';
import { recordTable } from '../../daemon/commands/layout.ts';
import type { ViewContext } from '../../daemon/commands/terminal.ts';
import type { CatalogRow, TemplateDetails, TemplateList } from './answers.ts';

function summaryOf(row: CatalogRow): string {
  return `catalog ${row.name} has ${count(row.count, 'template')} from commit ${row.commit.slice(0, 8)} of ${row.url}`;
}

export function catalogText(row: CatalogRow, { params }: ViewContext): string {
  if (params['rm'] === true) return `removed catalog ${row.name}; its projects keep running`;
  return `${summaryOf(row)}; list them with \`trellis project templates\``;
}

export function templateTable(
  { catalogs, templates, details }: TemplateList,
  context: ViewContext,
): string {
  if (details !== undefined) return detailsText(details, context);
  if (catalogs.length === 0)
    return 'no catalogs; an admin adds one with `trellis project catalog NAME URL`';
  const rows = templates.map(({ name, description }) => ({
    TEMPLATE: name,
    DESCRIPTION: description.slice(0, 90),
  }));
  return [
    rows.length === 0 ? 'no template matches' : recordTable(rows, context.style),
    ...catalogs.map((row) =>
      row.problem === null ? summaryOf(row) : context.style.warn(row.problem),
    ),
  ].join('\n');
}

function detailsText(template: TemplateDetails, { style }: ViewContext): string {
  const { name, description, url, images, addresses, variables } = template;
  const rows = variables.map((one) => ({
    VARIABLE: one.name,
    STATE: one.state,
    DEFAULT: one.state === 'default' ? one.value.slice(0, 60) : '',
  }));
  const flags = [
    ...(addresses.length === 0 ? [] : ['--domain DOMAIN']),
    ...variables.flatMap((one) => (one.state === 'required' ? `--set ${one.name}=VALUE` : [])),
  ];
  return [
    ...[description, url].filter(Boolean),
    `images: ${images.join(', ')}`,
    ...addresses.map((one) => `address ${one.name}: service ${one.service}`),
    ...(rows.length === 0 ? [] : [recordTable(rows, style)]),
    `install it with \`${['trellis import', name, ...flags].join(' ')}\``,
  ].join('\n');
}
