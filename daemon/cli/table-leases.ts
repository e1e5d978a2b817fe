/** Commands for managing leases, voters and alerts. */
import type { Command, Flag, Positional } from './spec.ts';
import { dryRunFlag, editFlags } from './table-cluster.ts';

const leasePositional: Positional = {
  name: 'NAME',
  param: 'name',
  isMany: true,
  complete: 'lease',
};

const nameWords =
  'NAME is `service db`, `storage dbdata`, just `db` where that is one of them, or the whole name that `lease ls --json` shows.';

const forceConfirm = (what: string): Flag => ({
  name: 'confirm',
  kind: 'string',
  value: 'NAME',
  summary: `second confirmation: ${what} once more`,
});

export const leaseCommands: readonly Command[] = [
  {
    words: ['lease', 'ls'],
    section: 'leases',
    summary: 'leases and who holds them',
    examples: ['trellis lease ls', 'trellis lease ls --json'],
    call: 'lease/ls',
    view: 'leaseLs',
  },
  {
    words: ['lease', 'show'],
    section: 'leases',
    summary: 'who holds it, who may take over and why not, time left, history',
    about: `${nameWords} Asked of the holder when somebody is logged in, since it alone knows its time and gate.`,
    positionals: [leasePositional],
    examples: ['trellis lease show db', 'trellis lease show service db --json'],
    call: 'lease/show',
    view: 'leaseShow',
  },
  {
    words: ['lease', 'switch'],
    section: 'leases',
    summary: 'let another host take over, in order',
    about:
      `${nameWords} The other host gets ready first; then the workload is stopped here in order and started there. ` +
      'Until it is stopped, whatever goes wrong leaves it where it is.',
    positionals: [leasePositional],
    flags: [
      {
        name: 'to',
        kind: 'string',
        value: 'H',
        summary: 'this host; default: the best that is ready',
        complete: 'host',
      },
      dryRunFlag,
    ],
    examples: ['trellis lease switch db', 'trellis lease switch db --to h2 --yes'],
    call: 'lease/switch',
    view: 'leaseMove',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
  {
    words: ['lease', 'release'],
    section: 'leases',
    summary: 'stop what runs under it and give it up',
    about: `${nameWords} Another candidate may take it; the host that gave it up does not for 15 s.`,
    positionals: [leasePositional],
    flags: [dryRunFlag],
    examples: ['trellis lease release db', 'trellis lease release db --yes'],
    call: 'lease/release',
    view: 'leaseMove',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
  {
    words: ['lease', 'freeze'],
    section: 'leases',
    summary: 'no automatic takeover or handover',
    about: `${nameWords} Whoever holds it keeps it; a holder that is lost is still fenced.`,
    positionals: [leasePositional],
    flags: editFlags,
    examples: ['trellis lease freeze db'],
    call: 'lease/freeze',
    view: 'edited',
  },
  {
    words: ['lease', 'unfreeze'],
    section: 'leases',
    summary: 'automatic takeover again',
    positionals: [leasePositional],
    flags: editFlags,
    examples: ['trellis lease unfreeze db'],
    call: 'lease/unfreeze',
    view: 'edited',
  },
  ...parkCommands(),
  {
    words: ['lease', 'force-active'],
    section: 'leases',
    summary: 'take it from a host that you declare dead',
    about:
      'For a holder that is gone for good: parked, or one of two voters. If it still runs, two hosts run the workload at ' +
      'once and data may be lost: switch it off first. Needs two confirmations.',
    positionals: [leasePositional],
    flags: [
      {
        name: 'host',
        kind: 'string',
        value: 'H',
        summary: 'who takes it; default: this host, unless another has a newer copy of its storage',
        complete: 'host',
      },
      {
        name: 'empty',
        kind: 'boolean',
        summary: 'also where that host has nothing of its storage',
      },
      dryRunFlag,
      forceConfirm('NAME'),
    ],
    examples: ['trellis lease force-active db', 'trellis lease force-active db --yes --confirm db'],
    call: 'lease/force-active',
    view: 'leaseMove',
    handler: () => import('./handlers/force.ts'),
  },
  {
    words: ['lock'],
    section: 'leases',
    summary: 'run a command on one host of the cluster at a time',
    about:
      'Takes the lease `lock/NAME`, runs the command with TRELLIS_EPOCH and TRELLIS_LEASE_DIR in its environment, and gives ' +
      'the lease back when it has ended. When the lease is lost, the command and all it started are frozen and killed in ' +
      'time, and this exits 1. Else the exit code is that of the command; 5: not acquired in time. Needs root.',
    positionals: [
      { name: 'NAME', param: 'name' },
      { name: 'CMD', param: 'cmd', isRest: true, complete: 'file' },
    ],
    flags: [
      {
        name: 'wait',
        kind: 'duration',
        value: 'TIME',
        param: 'waitMs',
        summary: 'how long to wait for it; default 30s',
      },
      {
        name: 'profile',
        kind: 'string',
        value: 'P',
        summary: 'fast (default), wan or fenced',
        complete: ['fast', 'wan', 'fenced'],
      },
    ],
    examples: [
      'trellis lock backup -- /usr/local/bin/backup',
      'trellis lock deploy --wait 2m -- make deploy',
    ],
    handler: () => import('./handlers/lock.ts'),
  },
  ...envCommands(),
  {
    words: ['alert', 'ls'],
    section: 'looking',
    summary: 'alerts that are not over, and who has seen them',
    about: '`trellis findings` puts them together by their cause, with all else that needs you.',
    examples: ['trellis alert ls', 'trellis alert ls --json'],
    call: 'alert/ls',
    view: 'alertLs',
  },
  {
    words: ['alert', 'ack'],
    section: 'looking',
    summary: 'say that an alert or finding has been seen',
    about:
      'An edit that all hosts see. What is over and comes back has to be seen again. A finding takes the alerts along that tell of the same.',
    positionals: [{ name: 'ID', param: 'id', isOptional: true, complete: 'alert' }],
    flags: [{ name: 'all', kind: 'boolean', summary: 'all that nobody has seen yet' }],
    examples: ['trellis alert ack daemon-down:h2', 'trellis alert ack --all'],
    call: 'alert/ack',
    view: 'alertAck',
  },
];

function parkCommands(): Command[] {
  const hostFlag: Flag = {
    name: 'host',
    kind: 'string',
    value: 'H',
    summary: 'everything of this host; default: the one it is run on',
    complete: 'host',
  };
  return [
    {
      words: ['lease', 'park'],
      section: 'leases',
      summary: 'maintenance: keep what a host holds through a stop of everything',
      about:
        'Nobody takes a parked lease over, however long its host is away; its workload may run on. It ends only by unpark ' +
        'on the same host, or by force-active.',
      positionals: [{ ...leasePositional, isOptional: true }],
      flags: [hostFlag],
      examples: ['trellis lease park', 'trellis lease park db', 'trellis lease park --host h2'],
      call: 'lease/park',
      view: 'leasePark',
    },
    {
      words: ['lease', 'unpark'],
      section: 'leases',
      summary: 'end the parking',
      positionals: [{ ...leasePositional, isOptional: true }],
      flags: [hostFlag],
      examples: ['trellis lease unpark', 'trellis lease unpark --host h2'],
      call: 'lease/unpark',
      view: 'leasePark',
    },
    {
      words: ['lease', 'yield'],
      section: 'leases',
      summary: 'hand over all that this host holds, before it is switched off',
      about:
        'What nobody is ready for is stopped in order and given up, and for ten minutes this host takes nothing. Where systemd or ' +
        'OpenRC shuts the host down, that is done by itself, but for what is parked.',
      positionals: [],
      flags: [{ name: 'keep-parked', kind: 'boolean', summary: 'what is parked stays so' }],
      examples: ['trellis lease yield'],
      call: 'lease/yield',
      view: 'leaseYield',
    },
  ];
}

function envCommands(): Command[] {
  return [
    {
      words: ['env', 'ls'],
      section: 'leases',
      summary: 'environments of the cluster',
      examples: ['trellis env ls'],
      call: 'env/ls',
      view: 'envLs',
    },
    {
      words: ['env', 'show'],
      section: 'leases',
      summary: 'voters, and what is lost if one more goes',
      positionals: [{ name: 'NAME', param: 'name', isOptional: true, complete: 'env' }],
      examples: ['trellis env show', 'trellis env show --json'],
      call: 'env/show',
      view: 'envShow',
    },
    envSetCommand(),
    forceVotersCommand(),
  ];
}

function envSetCommand(): Command {
  return {
    words: ['env', 'set'],
    section: 'leases',
    summary: 'change a setting: voters, freeze, planning, level, window, firewall, sites',
    about:
      '`voters auto`: 1, 3 or 5 of the hosts, chosen by themselves. `voters pair`: both of two hosts; a holder goes on ' +
      'without the other, nobody takes over by itself. `voters witness H`: two hosts and H, which only votes. ' +
      '`voters H1,H2,H3`: these. `frozen on`: in the whole environment nothing exclusive moves by itself, and no update replaces another instance. ' +
      '`auto-apply safe`: changes of hosts (a new one, a role, a drain) are planned and committed without a person; with ' +
      '`auto-apply off` they wait for `trellis plan apply` or the next command that plans, such as `host drain`. ' +
      '`level N`: allows the fields that came with a new release. Every host must have it, also those that are off; ' +
      'afterwards none can go back to the release before. ' +
      '`window TIMES`: steps that cost an outage wait for these times, as `Sat,Sun 22:00-06:00 Europe/Berlin`; several ' +
      'have `;` between, and `window off` ends it. ' +
      '`firewall own`: ports that Trellis opened for members are closed to all others. `firewall declared`: a service is also ' +
      'closed to all but its balancers and those that name it in `dependsOn`. `firewall closed`: so are all other ports of hosts, ' +
      'but for those that listen now. `firewall off`: nothing is. With `potential` all hosts count that may run a service, with ' +
      '`actual` those that do. ' +
      '`acme.email ADDRESS`, `acme.directory letsencrypt|staging|URL`, `acme.profile NAME`: where and how certificates are ordered. ' +
      '`acme.dnsHook PROGRAM`: sets DNS records, for wildcards. `lb.trust NETWORKS`: proxies in front of the balancers whose word ' +
      'on the address of a visitor counts. `off` takes each of these away.',
    positionals: [
      {
        name: 'KEY',
        param: 'key',
        complete: [
          'voters',
          'frozen',
          'auto-apply',
          'level',
          'window',
          'firewall',
          'acme.email',
          'acme.directory',
          'acme.profile',
          'acme.dnsHook',
          'lb.trust',
        ],
      },
      {
        name: 'VALUE',
        param: 'value',
        isMany: true,
        complete: ['auto', 'pair', 'witness', 'on', 'off', 'safe', 'own', 'declared', 'closed'],
      },
    ],
    flags: editFlags,
    examples: [
      'trellis env set voters h1,h2,h3 --wait',
      'trellis env set voters witness h3',
      'trellis env set voters auto',
      'trellis env set frozen on',
      'trellis env set level 2',
      'trellis env set firewall declared --dry-run',
      'trellis env set acme.email admin@example.com',
      "trellis env set window 'Sun 02:00-05:00 Europe/Berlin'",
    ],
    call: 'env/set',
    view: 'edited',
  };
}

function forceVotersCommand(): Command {
  return {
    words: ['env', 'force-voters'],
    section: 'leases',
    summary: 'majority lost: make the survivors the voters',
    about:
      'Only when a majority of voters is gone for good, or has lost memory. Every present voter is named: as a survivor, ' +
      'or as dead. If one that is declared dead still runs, two hosts may run exclusive work at once. Needs two confirmations.',
    flags: [
      { name: 'voters', kind: 'strings', value: 'H,…', summary: 'survivors', complete: 'host' },
      {
        name: 'dead',
        kind: 'strings',
        value: 'H,…',
        summary: 'voters that are gone for good',
        complete: 'host',
      },
      dryRunFlag,
      forceConfirm('the name of the environment'),
    ],
    examples: ['trellis env force-voters --voters h1 --dead h2,h3 --yes --confirm prod'],
    call: 'env/force-voters',
    view: 'forceVoters',
    handler: () => import('./handlers/force.ts'),
  };
}
