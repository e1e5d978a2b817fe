import {
  booleanFlag,
  editsConfiguration,
  editFlags,
  mutation,
  readOnlyAccess,
  stringFlag,
} from '../../daemon/commands/flags.ts';
import { formatTable } from '../../daemon/commands/layout.ts';
import type { CapacityAnswer } from './answers.ts';
import { serviceCells, describeProvider, roleNotes } from './format.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { editView } from '../../daemon/commands/views/edits.ts';
import type { ViewContext } from '../../daemon/commands/terminal.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

function capacityView({ services, roles }: CapacityAnswer, { style }: ViewContext): string {
  const cells = services.map(serviceCells);
  const titles = Object.keys(cells[0] ?? {}).map((one) => one.toUpperCase());
  const parts = cells.length === 0 ? [] : [formatTable(titles, cells.map(Object.values), style)];
  for (const role of roles) {
    const title = `role ${role.role}: ${describeProvider(role)}`;
    const machines = role.machines.map(
      ({ name, state, reason, todo }) => `${name} is ${state}: ${reason}${todo && `; ${todo}`}`,
    );
    parts.push([title, ...roleNotes(role), ...machines].join('\n  '));
  }
  if (parts.length > 0) return parts.join('\n\n');
  return 'Nothing scales automatically. See `trellis help file services.scale` and `trellis help file roles.provider`.';
}

export default section('services', {
  'service move': command({
    summary: 'Move one instance to another host',
    about:
      'The instance is removed once its replacement is ready. The command asks for confirmation unless the service has `relocatable: yes`.',
    ...editsConfiguration,
    positionals: [{ name: 'INSTANCE', param: 'instance', complete: 'service', max: 200 }],
    flags: [
      stringFlag('to', 'HOST', 'Host to move it to', { complete: 'host', isRequired: true }),
      ...editFlags,
    ],
    examples: ['trellis service move site-0 --to h2 --yes'],
    answer: typed<EditAnswer & { readonly needsConfirmation: boolean }>(),
    view: ({ plan = [] }) => plan.join('\n') || 'the instance is already assigned to that host',
    confirm: async (run) => {
      const { dryRun } = await import('../../daemon/commands/confirm.ts');
      const preview = await dryRun(run);
      const isAsked = 'needsConfirmation' in preview && preview.needsConfirmation === true;
      return { lines: isAsked ? (preview.plan ?? []) : [], plan: preview.planned?.id };
    },
  }),
  'service split': command({
    summary: 'Give a service its own role, without restarting it',
    about:
      'The new role starts with the same hosts. The storage of the service, and other services that use it, move too. Afterward, update your file from `trellis export`.',
    ...editsConfiguration,
    positionals: [{ name: 'SERVICE', param: 'service', complete: 'service', max: 200 }],
    flags: [
      stringFlag('role', 'ROLE', "Name of the new role (default: the service's name)", {
        isName: true,
      }),
      ...editFlags,
    ],
    examples: ['trellis service split site --role blog'],
    answer: typed<EditAnswer>(),
    view: editView,
  }),
  'capacity show': command({
    summary: 'Show autoscaled services, and rented machines (experimental)',
    ...readOnlyAccess,
    examples: ['trellis capacity show'],
    answer: typed<CapacityAnswer>(),
    view: capacityView,
  }),
  'capacity authorize': command({
    summary: 'Allow the vault hosts to add rented machines to the cluster (experimental)',
    about:
      '`trellis apply` does this too. Repeat it after replacing those hosts, or after removing the admin who did it.',
    ...mutation('admin'),
    otherEnv: 'refuse',
    positionals: [
      {
        name: 'ROLE',
        param: 'roles',
        complete: 'role',
        isName: true,
        isMany: true,
        isOptional: true,
      },
    ],
    flags: [
      booleanFlag('revoke', 'Withdraw the permission, so that no machine is created or deleted'),
    ],
    examples: ['trellis capacity authorize'],
    answer: typed<{ readonly roles: readonly string[]; readonly hosts: readonly string[] }>(),
    view: ({ roles, hosts }) =>
      roles.length === 0
        ? 'No role has a provider.'
        : `${hosts.join(', ') || 'no host'} may rent machines for ${roles.join(', ')}`,
  }),
  'capacity quote': command({
    summary:
      "Check a provider's settings on this host, and return the hourly price of all its machines",
    ...editsConfiguration,
    access: 'admin',
    isMutation: false,
    withoutEnv: true,
    answer: typed<{ readonly price: string }>(),
  }),
});
