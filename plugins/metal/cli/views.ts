/** The text output of the `hw`, `system` and `mirror` commands. */
import {
  recordTable,
  pairs,
  when,
  formatElapsed,
  listView,
} from '../../../daemon/commands/layout.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { formatDisk, formatPackageChange, machineFacts } from '../format.ts';
import type {
  MachineList,
  MachineRow,
  MirrorRow,
  SystemChanges,
  SystemList,
  SystemHostRow,
} from '../answers.ts';
import type { ViewContext } from '../../../daemon/commands/terminal.ts';

export function machinesView(
  { openUntil, provisioners, warnings, machines }: MachineList,
  { style }: ViewContext,
): string {
  const rows = machines.map(({ id, state, name, mac, hardware, disks, details }) => ({
    ID: id,
    STATE: state,
    NAME: name,
    MAC: mac,
    HARDWARE: hardware,
    DETAILS: details || disks.map(formatDisk).join('; '),
  }));
  const window =
    openUntil === null
      ? 'Network boot is closed. Open it with `trellis hw open`.'
      : `Network boot is open on ${provisioners.join(', ') || 'no host'} until ${when(openUntil)}.`;
  return [
    recordTable(rows, style) || 'No machines.',
    window,
    ...warnings.map((text) => style.warn(`warning: ${text}`)),
  ].join('\n');
}

export function machineView(row: MachineRow, { style }: ViewContext): string {
  const { id, state, details, name, hardware } = row;
  const disks = row.disks.map((one) => ({
    DISK: one.id,
    DEVICE: one.name,
    SIZE: formatBytes(one.sizeBytes),
    MODEL: one.model,
    CONTENTS: one.contents,
  }));
  const timeline = row.timeline.map(({ at, text }) => ({ TIME: when(at), STEP: text }));
  return [
    pairs([...Object.entries({ id, state, details, name, hardware }), ...machineFacts(row)], style),
    recordTable(disks, style),
    recordTable(timeline, style),
  ]
    .filter(Boolean)
    .join('\n');
}

function hostCells({ name, running, partition, other, state, details }: SystemHostRow) {
  return {
    HOST: name,
    RUNNING: running,
    PARTITION: partition,
    OTHER: other,
    STATE: state,
    DETAILS: details,
  };
}

export function systemsView(
  { versions, hosts, state, summary }: SystemList,
  { style }: ViewContext,
): string {
  const rows = versions.map((one) => ({
    VERSION: `${one.system}:${one.number}`,
    DEBIAN: one.release,
    AGE: formatElapsed(Math.max(0, Date.now() - Date.parse(one.builtAt))),
    SIZE: formatBytes(one.sizeBytes),
    HOSTS: String(one.hosts),
  }));
  return [
    recordTable(rows, style) || 'No systems. Build one with `trellis system build`.',
    recordTable(hosts.map(hostCells), style),
    state === 'none' ? '' : summary,
  ]
    .filter(Boolean)
    .join('\n');
}

export function systemChangesView(host: SystemChanges, { style }: ViewContext): string {
  const lines = [...host.packages.map(formatPackageChange), ...host.files];
  return `${recordTable([hostCells(host)], style)}\n${lines.length === 0 ? 'No local changes.' : ['Local changes, which the next update drops:', ...lines].join('\n  ')}`;
}

export const mirrorView = listView<MirrorRow>(
  'No systems. Build one with `trellis system build`.',
  ({ host, version, files, repaired, missing }) => ({
    HOST: host,
    VERSION: version,
    FILES: String(files),
    RESULT:
      missing.length > 0
        ? `missing: ${firstOf(missing)}; run \`trellis system build\``
        : repaired.length > 0
          ? `fetched again: ${firstOf(repaired)}`
          : 'ok',
  }),
);
