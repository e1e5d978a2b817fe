/** Commands for managing secrets. None of them shows a value. */
import {
  booleanFlag,
  editsConfiguration,
  confirmDryRun,
  editFlags,
  hostFlag,
  mutation,
  readOnlyAccess,
  rolloutFlags,
  stringFlag,
} from '../../daemon/commands/flags.ts';
import { changeText, removalText, secretList, vaultText } from './cli/views.ts';
import type { SecretChange, SecretRow, VaultAnswer } from './operations/answers.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

const secretName = { name: 'NAME', param: 'name', complete: 'secret', min: 1, max: 200 } as const;

const secretNames = { ...secretName, param: 'names', isMany: true, countMax: 1_000 } as const;

const volatileFlag = booleanFlag('volatile', 'Create a secret that hosts keep only in memory');

const forcePasswordFlag = booleanFlag(
  'force',
  "Change a backup repository's password without testing that it opens the repository",
);

export default section('desired state', {
  'secret ls': command({
    summary: 'List secrets, their versions and what uses them',
    ...readOnlyAccess,
    positionals: [{ ...secretName, name: 'PREFIX', param: 'prefix', isOptional: true }],
    examples: ['trellis secret ls', 'trellis secret ls shop.'],
    answer: typed<readonly SecretRow[]>(),
    view: secretList,
  }),
  'secret put': command({
    summary: 'Set the value of a secret and update the services that use it',
    about:
      'The value is read from FILE, from standard input, or from a prompt, and may have up to 64 kB. A single line loses its final line feed unless you use --exact. Creates the secret if it does not exist.',
    ...editsConfiguration,
    positionals: [
      secretName,
      { name: 'FILE', param: 'file', complete: 'file', isOptional: true, only: 'cli' },
    ],
    flags: [
      volatileFlag,
      booleanFlag('exact', 'Store the input unchanged, including a final line feed', {
        only: 'cli',
      }),
      booleanFlag(
        'add-key',
        'Add the value as a password to the backup repositories that use the secret',
      ),
      forcePasswordFlag,
      // The audit log redacts parameters that have `secret` in their name.
      { name: 'secret-value', kind: 'string', summary: 'The value', isRequired: true, only: 'api' },
      {
        name: 'encoding',
        kind: 'string',
        summary: 'The encoding of `secretValue`',
        choices: ['utf8', 'base64'],
        default: 'utf8',
        only: 'api',
      },
      ...rolloutFlags,
    ],
    examples: [
      'trellis secret put db-password',
      'trellis secret put tls-key key.pem --volatile --wait',
    ],
    answer: typed<SecretChange>(),
    view: changeText,
    handler: () => import('./cli/put.ts'),
  }),
  'secret import': command({
    summary: 'Set several secrets from a file of NAME=value lines',
    about:
      "FILE has the format of a Compose `.env` file, or is '-' for standard input. All values are rolled out together.",
    ...editsConfiguration,
    positionals: [{ name: 'FILE', param: 'file', complete: 'file', only: 'cli' }],
    flags: [
      stringFlag('prefix', 'TEXT', 'Text to put before each name', { only: 'cli' }),
      volatileFlag,
      ...rolloutFlags,
    ],
    examples: ['trellis secret import production.env --prefix shop.'],
    answer: typed<SecretChange>(),
    view: changeText,
    handler: () => import('./cli/import.ts'),
  }),
  'secret renew': command({
    summary: 'Generate new values for secrets that are declared with `generate`',
    ...editsConfiguration,
    positionals: [{ ...secretNames, isOptional: true }],
    flags: [
      {
        ...hostFlag('Renew all that this host could read, also after `trellis host remove`'),
        name: 'seen-by',
      },
      ...rolloutFlags,
    ],
    examples: ['trellis secret renew session-key --wait', 'trellis secret renew --seen-by h3'],
    answer: typed<SecretChange>(),
    view: changeText,
  }),
  'secret rollback': command({
    summary: 'Restore the previous value of a secret',
    ...editsConfiguration,
    positionals: [secretName],
    flags: [forcePasswordFlag, ...rolloutFlags],
    examples: ['trellis secret rollback db-password --wait'],
    answer: typed<SecretChange>(),
    view: changeText,
  }),
  'secret rm': command({
    summary: 'Remove secrets that were created with `trellis secret put`',
    about: 'The vault keeps the values for a day, during which the removal can be undone.',
    ...editsConfiguration,
    positionals: [secretNames],
    flags: [
      booleanFlag(
        'force',
        "Remove a registry's credentials that are in use, or a removed repository's password",
      ),
      ...editFlags,
    ],
    examples: ['trellis secret rm old-token'],
    answer: typed<EditAnswer>(),
    view: removalText,
    confirm: confirmDryRun,
  }),
  'secret vault': command({
    summary: 'Show which hosts keep the vault and whether it is open',
    ...readOnlyAccess,
    examples: ['trellis secret vault'],
    answer: typed<VaultAnswer>(),
    view: vaultText,
  }),
  'secret store': command({
    summary: "Add values to this host's vault files; other hosts call this",
    ...mutation('operator'),
    answer: typed<readonly string[]>(),
  }),
  'secret compare': command({
    summary: 'Check whether stored versions have the given values; other hosts call this',
    ...readOnlyAccess,
    access: 'operator',
    answer: typed<readonly (boolean | null)[]>(),
  }),
});
