/** Commands for managing the floating addresses of roles. */
import { command, section, typed } from '../../daemon/cli/command.ts';
import { changes, confirmDryRun, editFlags, reads } from '../../daemon/cli/flags.ts';
import { table } from '../../daemon/cli/layout.ts';
import { edited } from '../../daemon/cli/views/edits.ts';
import type { EditAnswer } from '../../daemon/operations/edit-answers.ts';
import type { FloatingAddressRow } from './service.ts';

const roleArg = { name: 'ROLE', param: 'role', complete: 'role', isName: true } as const;

export default section('sites', {
  'address ls': command({
    summary: 'List floating addresses and the hosts that hold them',
    ...reads,
    examples: ['trellis address ls'],
    answer: typed<readonly FloatingAddressRow[]>(),
    view: (rows, { style }) =>
      rows.length === 0
        ? 'No role has a floating address. Add one with `trellis address set ROLE ADDRESS`.'
        : table(
            ['ADDRESS', 'ROLE', 'HOST', 'STATE', 'DETAILS'],
            rows.flatMap(({ address, role, hosts }) =>
              hosts.length === 0
                ? [[address, role, '-', '-', 'no host has this role']]
                : hosts.map(({ name, state, reason }) => [address, role, name, state, reason]),
            ),
            style,
          ),
  }),
  'address set': command({
    summary: 'Give a role a floating IP address',
    about:
      "One of the role's hosts holds the address, and another takes over if that host fails or is drained. Choose an unused address in the hosts' network.",
    ...changes,
    access: 'admin',
    positionals: [roleArg, { name: 'ADDRESS', param: 'address', max: 100 }],
    flags: [
      {
        name: 'hook',
        kind: 'string',
        value: 'PROGRAM',
        summary: "Program that a host runs when it takes over the address, or 'off'",
        max: 200,
      },
      ...editFlags,
    ],
    examples: ['trellis address set edge 192.0.2.10'],
    answer: typed<EditAnswer>(),
    view: edited,
  }),
  'address rm': command({
    summary: "Remove a role's floating address",
    ...changes,
    positionals: [roleArg],
    flags: [...editFlags],
    examples: ['trellis address rm edge --yes'],
    answer: typed<EditAnswer>(),
    view: edited,
    confirm: confirmDryRun,
  }),
});
