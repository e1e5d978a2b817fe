/** Commands for managing configuration values and configuration files. */
import {
  booleanFlag,
  confirmDryRun,
  editFlags,
  hostFlag,
  labelFlags,
  readOnlyAccess,
  rolloutFlags,
  stringFlag,
  editsConfiguration,
} from '../../daemon/commands/flags.ts';
import { changeText, fileDetails, fileTable, valueDetails, valueTable } from './cli/views.ts';
import type { FileDetails, FileRow, ValueRow } from './operations/files-answers.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { editView } from '../../daemon/commands/views/edits.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

const valueName = { name: 'NAME', param: 'name', complete: 'value', min: 1, max: 128 } as const;
const fileName = { name: 'NAME', param: 'name', complete: 'config-file', min: 1, max: 63 } as const;

export default section('desired state', {
  'config ls': command({
    summary: 'List configuration values, their origin and what uses them',
    ...readOnlyAccess,
    examples: ['trellis config ls'],
    answer: typed<readonly ValueRow[]>(),
    view: valueTable,
  }),
  'config get': command({
    summary: 'Show a configuration value, its origin and who set it',
    ...readOnlyAccess,
    positionals: [valueName],
    examples: ['trellis config get shop.currency', 'trellis config get shop.currency --json'],
    answer: typed<ValueRow>(),
    view: valueDetails,
  }),
  'config set': command({
    summary: 'Set a configuration value and update the services that use it',
    about:
      'The value applies to this environment and must be declared under `config` in an applied file. Every host and every viewer can read it, so use `trellis secret put` for passwords.',
    ...editsConfiguration,
    // The parameter for the value is named `text`, because the audit log redacts parameters with that name.
    positionals: [valueName, { name: 'VALUE', param: 'text' }],
    flags: rolloutFlags,
    examples: ['trellis config set shop.currency USD --wait'],
    answer: typed<EditAnswer>(),
    view: changeText,
  }),
  'config unset': command({
    summary: 'Reset a configuration value to its default',
    ...editsConfiguration,
    positionals: [valueName],
    flags: rolloutFlags,
    examples: ['trellis config unset shop.currency'],
    answer: typed<EditAnswer>(),
    view: changeText,
  }),
  'file ls': command({
    summary: 'List configuration files and the services and hosts that use them',
    ...readOnlyAccess,
    examples: ['trellis file ls'],
    answer: typed<readonly FileRow[]>(),
    view: fileTable,
  }),
  'file show': command({
    summary: 'Show a configuration file, optionally as rendered for one host',
    ...readOnlyAccess,
    positionals: [fileName],
    flags: [
      {
        ...hostFlag('Print only the content, as rendered for the given host'),
        value: 'HOST',
        min: 1,
      },
    ],
    examples: ['trellis file show shop.ini', 'trellis file show shop.ini --host h2'],
    answer: typed<FileDetails>(),
    view: fileDetails,
  }),
  'file rm': command({
    summary: 'Remove a configuration file that was created with `trellis file put`',
    ...editsConfiguration,
    positionals: [fileName],
    flags: [...editFlags, ...labelFlags],
    examples: ['trellis file rm nginx.conf'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
  'file put': command({
    summary: 'Create or replace a configuration file and update its services',
    about:
      "FILE is a path on this machine, or '-' for standard input. Variants of the file are not changed.",
    ...editsConfiguration,
    positionals: [fileName, { name: 'FILE', param: 'text', complete: 'file' }],
    flags: [
      stringFlag(
        'as',
        'KIND',
        'Store the file as a template or as literal content (default: unchanged, or content for a new file)',
        { choices: ['template', 'content'] },
      ),
      booleanFlag('exact', 'Preserve the byte-order mark and carriage returns', { only: 'cli' }),
      {
        name: 'blob',
        kind: 'string',
        summary: 'An alternative to `text`: the hash of content uploaded with `file/put`',
        pattern: [/^[0-9a-f]{64}$/],
        only: 'api',
      },
      ...rolloutFlags,
      ...labelFlags,
    ],
    examples: [
      'trellis file put nginx.conf ./nginx.conf --wait',
      'trellis file put shop.ini shop.ini --as template',
    ],
    call: 'file/set',
    answer: typed<EditAnswer>(),
    view: changeText,
    handler: () => import('./cli/file-put.ts'),
  }),
});
