/** The command that acknowledges a host's reboots and alarms. */
import { editsConfiguration, editFlags, hostArg } from '../../daemon/commands/flags.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { editedText } from '../../daemon/commands/views/parts.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

export default section('hosts', {
  'host ack': command({
    summary: "Acknowledge a host's reboots, and let it receive secrets again",
    about:
      'Resets the count of unexpected reboots and enables a disabled host. After a refused boot or a change of hardware, it accepts the machine that now uses ' +
      "the host's key, so first make sure that the machine is yours. It also accepts a host that joined with `invite --hold`.",
    ...editsConfiguration,
    positionals: [hostArg],
    flags: editFlags,
    examples: ['trellis host ack h2', 'trellis host ack h2 --dry-run'],
    answer: typed<EditAnswer>(),
    view: (data, { style, params }) => {
      const { plan = [], hash } = data;
      if (plan.length === 0) return `nothing to acknowledge for ${String(params['host'])}`;
      return [...plan, ...(hash === null ? [] : [editedText(data, style)])].join('\n');
    },
  }),
});
