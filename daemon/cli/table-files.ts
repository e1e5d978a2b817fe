/** Commands for managing configuration values and configuration files. */
import type { Command, Flag, Positional } from './spec.ts';
import { editFlags } from './table-cluster.ts';
import { watchFlag } from './table-desired.ts';

const valueName: Positional = { name: 'NAME', param: 'name', complete: 'value' };
const fileName: Positional = { name: 'NAME', param: 'name', complete: 'config-file' };

const changeFlags: readonly Flag[] = [
  { name: 'dry-run', kind: 'boolean', summary: 'say what would happen and touch nothing' },
  { name: 'no-plan', kind: 'boolean', summary: 'edit only; plan later with `trellis plan`' },
  {
    name: 'now',
    kind: 'boolean',
    summary: 'all instances follow at once, and not one after the other',
  },
  {
    name: 'wait',
    kind: 'boolean',
    summary: 'return when all services that use it have followed, or will not',
  },
  watchFlag,
  {
    name: 'timeout',
    kind: 'duration',
    value: 'TIME',
    param: 'timeoutMs',
    summary: 'give up waiting after this long; default 120s',
  },
];

export const filesCommands: readonly Command[] = [
  {
    words: ['config', 'ls'],
    section: 'desired state',
    summary: 'values, where each comes from, and what uses it',
    examples: ['trellis config ls'],
    call: 'config/ls',
    view: 'configLs',
  },
  {
    words: ['config', 'get'],
    section: 'desired state',
    summary: "a value, whether it is the environment's or the default, and who set it",
    positionals: [valueName],
    examples: ['trellis config get shop.currency', 'trellis config get shop.currency --json'],
    call: 'config/get',
    view: 'configGet',
  },
  {
    words: ['config', 'set'],
    section: 'desired state',
    summary: 'give this environment its own value; services that use it follow',
    about:
      'The value must be declared under `config` of a file. Every host and every viewer can read it, so it is no place for a secret.',
    positionals: [valueName, { name: 'VALUE', param: 'text' }],
    flags: changeFlags,
    examples: ['trellis config set shop.currency USD --wait'],
    call: 'config/set',
    view: 'givenChanged',
  },
  {
    words: ['config', 'unset'],
    section: 'desired state',
    summary: 'go back to the default of a value',
    positionals: [valueName],
    flags: changeFlags,
    examples: ['trellis config unset shop.currency'],
    call: 'config/unset',
    view: 'givenChanged',
  },
  {
    words: ['file', 'ls'],
    section: 'desired state',
    summary: 'files, and the services and hosts that have them',
    examples: ['trellis file ls'],
    call: 'file/ls',
    view: 'fileLs',
  },
  {
    words: ['file', 'show'],
    section: 'desired state',
    summary: 'a file with its texts, or filled in as one host gets it',
    positionals: [fileName],
    flags: [
      {
        name: 'host',
        kind: 'string',
        value: 'HOST',
        summary: 'only the content, filled in for this host',
        complete: 'host',
      },
    ],
    examples: ['trellis file show shop.ini', 'trellis file show shop.ini --host h2'],
    call: 'file/show',
    view: 'fileShow',
  },
  {
    words: ['file', 'rm'],
    section: 'desired state',
    summary: 'remove a file that a command has made',
    positionals: [fileName],
    flags: editFlags,
    examples: ['trellis file rm nginx.conf'],
    call: 'file/rm',
    view: 'edited',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
  {
    words: ['file', 'put'],
    section: 'desired state',
    summary: 'give a file new content, or make one; services that use it follow',
    about: "FILE is a file of this machine; '-' is standard input. Variants stay as they are.",
    positionals: [fileName, { name: 'FILE', param: 'text', complete: 'file' }],
    flags: [
      {
        name: 'as',
        kind: 'string',
        value: 'KIND',
        summary: 'template or content; default: as the file is, and content for a new one',
        complete: ['template', 'content'],
      },
      {
        name: 'exact',
        kind: 'boolean',
        summary: 'keep a byte-order mark and carriage returns',
      },
      ...changeFlags,
    ],
    examples: [
      'trellis file put nginx.conf ./nginx.conf --wait',
      'trellis file put shop.ini shop.ini --as template',
    ],
    call: 'file/set',
    view: 'givenChanged',
    handler: () => import('./handlers/file-put.ts'),
  },
];
