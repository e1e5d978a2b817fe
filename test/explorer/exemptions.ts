/** The commands that change something but that the explorer does not generate, with the reason for each. */

export const exemptions: readonly (readonly [reason: string, commands: readonly string[]])[] = [
  ['The setup and the step `join` run it', ['init', 'invite', 'join', 'login', 'env create']],
  ['The setup of the extra `adopted` runs it while the client writes', ['adopt']],
  [
    'It changes logins, permissions or approvals, and neither placement nor data',
    [
      'invite revoke',
      'ui',
      'logout',
      'display *',
      'operator *',
      'totp *',
      'oidc *',
      'project grant',
      'project revoke',
      'link *',
      'plan approve',
      'plan withdraw',
      'upgrade approve',
    ],
  ],
  ['It only acknowledges or notifies', ['alert ack', 'host ack', 'channel *', 'check *']],
  [
    'It configures the network or the operating system, which simulated hosts lack',
    [
      'site rm',
      'site take-over',
      'lb *',
      'cert *',
      'firewall *',
      'address *',
      'account *',
      'host static-ip',
      'host reconnect',
    ],
  ],
  [
    'It needs a pinned project. The setup runs it for the feature `imported`, and `../sim/host-paths.ci.test.ts` does the rest',
    ['project import-dir', 'host accept-paths'],
  ],
  ['It only changes which templates are offered', ['project catalog']],
  ['It runs an arbitrary program', ['exec', 'shell', 'console', 'task *', 'job run']],
  [
    'It installs or copies machines',
    ['hw *', 'system *', 'mirror *', 'host reid', 'prepare-image'],
  ],
  [
    'It edits the configuration, and restarts services as `service update` does',
    [
      'config *',
      'file *',
      'image push',
      'conflicts pick',
      'import',
      'promote',
      'change *',
      'history undo',
    ],
  ],
  [
    'It backs up the configuration, with a plugin that simulated hosts do not run',
    ['backup create', 'backup cluster'],
  ],
  [
    'It stores a random value as `secret put` does, and no project has a generated secret',
    ['secret renew'],
  ],
  ['It only opens a connection, and runs until it is interrupted', ['forward']],
  ['It starts a scratch project on a copy of quarantined data', ['storage clone']],
  ['It compares files with real programs, and nothing here damages a replica', ['storage verify']],
  ['It needs a second disk, which simulated hosts lack', ['storage move']],
  [
    'It applies only to services or storage without a lease, and every generated project has one',
    ['service move', 'service split', 'plan make-room', 'storage init'],
  ],
  ['It removes what `down` and `role rm` remove', ['service rm', 'role create', 'role delete']],
  [
    'It changes the names or the set of environments that steps refer to',
    ['host rename', 'env chain', 'env rm'],
  ],
  [
    'It is safe only while the voters are off, so it is part of a fault and of the Recovery check',
    ['env force-voters'],
  ],
];
