/** The flags that only the stored log supports. */
export const searchFlags = [
  {
    name: 'grep',
    kind: 'string',
    value: 'TEXT',
    summary: 'Show only lines that contain this text, ignoring case',
    max: 1_000,
  },
  {
    name: 'source',
    kind: 'string',
    value: 'NAME',
    summary: 'Show only this source, such as kernel, sshd, trellis, event or syslog',
    max: 200,
  },
  {
    name: 'level',
    kind: 'string',
    value: 'LEVEL',
    summary: 'Show only this level and higher: debug, info, warn or error',
    choices: ['debug', 'info', 'warn', 'error'],
  },
  {
    name: 'boot',
    kind: 'string',
    value: 'ID',
    summary: 'Show only this boot session',
    pattern: [/^[0-9a-f]{6}$/, 'must be a boot session from `trellis logs --boots`'],
  },
  { name: 'boots', kind: 'boolean', summary: 'List the boot sessions of the hosts' },
  {
    name: 'cursor',
    kind: 'string',
    value: 'ID',
    summary: 'Continue a search with older lines',
    pattern: [/^\d{13}[0-9a-f-]{0,40}$/, 'must be the cursor of an earlier search'],
  },
] as const;
