/** Commands for the second factor of logins over HTTPS. */
import type { TotpEnabled, TotpSetup, TotpStatus } from '../../answers/operator.ts';
import { command, section, typed } from '../command.ts';
import { mutation, readOnlyAccess, stringFlag } from '../flags.ts';
import { totpStatus } from '../views/operators.ts';
import { codeFlag, passphraseFile } from './cluster.ts';

export const totpCommands = section('cluster', {
  'totp status': command({
    summary: 'Show who has a second factor, and who needs one',
    ...readOnlyAccess,
    examples: ['trellis totp status'],
    answer: typed<TotpStatus>(),
    view: totpStatus,
  }),
  'totp prepare': command({
    summary: 'Create a secret for an authenticator app, which takes effect with totp/enable',
    ...mutation('viewer'),
    answer: typed<TotpSetup>(),
  }),
  'totp enable': command({
    summary: 'Protect your logins over HTTPS with codes from an authenticator app',
    about:
      'Shows a QR code, asks for the first code, and prints ten recovery codes. Without a terminal, it prints the secret and the command that completes the setup. ' +
      'Logins on a host or over SSH need no code. `docker login` cannot send one, and so stops working for you.',
    ...mutation('viewer'),
    flags: [
      passphraseFile,
      stringFlag('setup', 'ID', 'Complete the setup that an earlier call has started', { max: 64 }),
      { ...codeFlag, summary: 'Code from your authenticator app, with --setup' },
    ],
    examples: ['trellis totp enable'],
    answer: typed<TotpEnabled>(),
    handler: 'totp-enable',
  }),
  'totp disable': command({
    summary: 'Remove your second factor and its recovery codes',
    ...mutation('viewer'),
    flags: [passphraseFile, codeFlag],
    examples: ['trellis totp disable'],
    answer: typed<TotpStatus>(),
    view: totpStatus,
    handler: 'login',
  }),
  'totp reset': command({
    summary: 'Remove the second factor of an operator who has lost it',
    ...mutation('admin'),
    isClusterWide: true,
    positionals: [{ name: 'NAME', param: 'name', complete: 'operator', isName: true }],
    examples: ['trellis totp reset ben'],
    answer: typed<TotpStatus>(),
    view: totpStatus,
  }),
  'totp require': command({
    summary: 'Choose who needs a second factor to log in over HTTPS: admins, all or off',
    about:
      'This applies to all environments. Current logins stay valid until they expire. With `all`, nobody can use `docker login`, and scripts need codes too.',
    ...mutation('admin'),
    isClusterWide: true,
    positionals: [{ name: 'WHO', param: 'who', choices: ['admins', 'all', 'off'] }],
    examples: ['trellis totp require admins', 'trellis totp require off'],
    answer: typed<TotpStatus>(),
    view: totpStatus,
  }),
});
