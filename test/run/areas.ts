/**
 * Which end-to-end tests a change in a folder concerns. The nearest folder that is here decides; a change in one that is not,
 * such as the heart of the daemon, concerns all of them. Names are those of the files in test/e2e, without '.test.ts'.
 */
const journeys = ['quick/everyday', 'quick/host-dies', 'quick/partition'];
const leases = [
  'exclusive',
  'exclusive-becoming',
  'exclusive-changes',
  'exclusive-partitions',
  'exclusive-pause',
  'exclusive-processes',
  'exclusive-two-hosts',
  'fence',
  'gate-v2.guest',
  'guard-acquire',
  'guard-keepers',
  'guards',
  'lease-commands',
  'lost-holders',
  'never-two',
  'quick/joining',
  'releases',
  'singletons',
  'upgrade',
  'voters',
];
const compose = ['change-as-written', 'compose', 'compose-projects'];
const commands = [
  'commands',
  'dev',
  'lease-commands',
  'quick/operators',
  'quick/everyday',
  'quick/readme-tour',
];
const joining = [
  'bare-debian.guest',
  'contained',
  'install',
  'machines.guest',
  'quick/joining',
  'quick/readme-tour',
  'releases',
  'upgrade',
];

export const areas: Readonly<Record<string, readonly string[]>> = {
  '.ci': [],
  bootstrap: joining,
  'bootstrap/local-cluster': ['dev', 'testbed', ...journeys],
  'bootstrap/sample': ['quick/readme-tour'],
  'daemon/api': ['hostile', 'page-failures', 'page-first-minutes', ...commands],
  'daemon/certificates': ['certificates'],
  'daemon/cli': commands,
  'crdt/compose': ['bare-debian.guest', ...compose, 'quick/readme-tour'],
  'daemon/compose': ['bare-debian.guest', ...compose, 'quick/readme-tour'],
  'daemon/docs': [],
  'daemon/live': ['page-failures', 'page-first-minutes', ...commands],
  'daemon/ui': ['page-failures', 'page-first-minutes'],
  'daemon/exclusive': [...journeys, ...leases],
  'daemon/guard': [...journeys, ...leases],
  'daemon/lease': [...journeys, ...leases],
  'plugins/balancer': ['certificates', 'sites'],
  'plugins/inventory': ['commands'],
  'plugins/names': [
    'addresses',
    'change',
    'failures',
    'machines.guest',
    'names',
    'names-engine',
    'ports',
    'reboot',
    'three-hosts',
    ...journeys,
  ],
  'plugins/storage': ['database', 'durability', ...journeys],
};
