import { booleanFlag, stringFlag } from '../../../daemon/commands/flags.ts';

/** The flags that only the stored log supports. */
export const searchFlags = [
  stringFlag('grep', 'TEXT', 'Show only lines that contain this text, ignoring case', {
    max: 1_000,
  }),
  stringFlag(
    'source',
    'NAME',
    'Show only this source, such as kernel, sshd, trellis, event or syslog',
    { max: 200 },
  ),
  stringFlag('level', 'LEVEL', 'Show only this level and higher: debug, info, warn or error', {
    choices: ['debug', 'info', 'warn', 'error'],
  }),
  stringFlag('boot', 'ID', 'Show only this boot session', {
    pattern: [/^[0-9a-f]{6}$/, 'must be a boot session from `trellis logs --boots`'],
  }),
  booleanFlag('boots', 'List the boot sessions of the hosts'),
  stringFlag('cursor', 'ID', 'Continue a search with older lines', {
    pattern: [/^\d{13}[0-9a-f-]{0,40}$/, 'must be the cursor of an earlier search'],
  }),
] as const;
