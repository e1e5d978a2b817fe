/** The command that shows service names. */
import { hostFlag, readOnlyAccess } from '../../daemon/commands/flags.ts';
import { formatTable } from '../../daemon/commands/layout.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import type { Style } from '../../daemon/commands/terminal.ts';
import type { NameRow } from '../../daemon/answers/service.ts';

export default section('services', {
  'names show': command({
    summary: 'Show service names and ports, and where this host routes them',
    ...readOnlyAccess,
    flags: [hostFlag('Host to query (default: this host)')],
    examples: ['trellis names show'],
    otherEnv: 'forward',
    answer: typed<readonly NameRow[]>(),
    view: (rows, { style }) =>
      (rows.some(({ ownAddress }) => ownAddress !== undefined)
        ? plainNameTable(rows, style)
        : longNameTable(rows, style)) || 'no service has ports',
  }),
});

function plainNameTable(rows: readonly NameRow[], style: Style): string {
  const lines = rows.map((row) => [
    `${row.service}:${row.container}`,
    row.ownAddress === undefined ? '' : `${row.ownAddress}:${row.container}/${row.protocol}`,
    row.number === null ? row.name : `${row.name}:${row.number}`,
    row.port,
    row.targets.join(' '),
  ]);
  return formatTable(
    ['IN CONTAINERS', 'ADDRESS', 'ALSO ON HOSTS', 'PORT', 'TARGETS'],
    lines,
    style,
  );
}

/** Formats the `trellis names show` table for an environment whose services do not have their own IP addresses yet. */
function longNameTable(rows: readonly NameRow[], style: Style): string {
  const lines = rows.map((row) => [
    row.name,
    row.port,
    row.number === null ? row.address : `${row.address}:${row.number}/${row.protocol}`,
    row.targets.join(' '),
  ]);
  return formatTable(['NAME', 'PORT', 'ADDRESS', 'TARGETS'], lines, style);
}
