/** Checks on simulated machines that every command gives the same verdict on whether a project survives its host. */
import { beforeAll, describe, expect, test } from 'vitest';
import { image } from '../explorer/projects.ts';
import { SimulatorThread, type StepOutput } from './machines/thread.ts';

const compose = (fields: string): string => `services:
  db: { image: '${image}', restart: always, volumes: ['data:/data'], ${fields} }
volumes: { data: }`;

// Each machine has 16 GiB, so two of these projects fit on one host, but three do not.
const large = compose('mem_reservation: 6g');
const files = {
  '/root/pass': 'vk7qa-m2xdw-9hrtz-c4bne',
  '/root/shop/compose.yaml': compose(''),
  '/root/shop/next.yaml': compose('environment: { VERSION: next }'),
  '/root/notes/compose.yaml': `services:
  app: { image: '${image}', restart: always, volumes: ['/srv/media:/media'] }`,
  '/srv/media/photo': 'photo',
  '/root/share/compose.yaml': `x-trellis: { paths: { /srv/share: shared } }
services:
  app: { image: '${image}', restart: always, volumes: ['/srv/share:/share'] }
  db: { image: '${image}', restart: always }`,
  '/root/a/compose.yaml': large,
  '/root/b/compose.yaml': large,
  '/root/c/compose.yaml': large,
};

const apply = (name: string, host = 'h1'): string =>
  `${host}: apply -f /root/${name}/compose.yaml --no-push --wait --yes`;
const views = (project: string): readonly string[] => [
  'h3: status',
  'h3: status --redundancy',
  `h3: project show ${project}`,
  'h3: project ls',
  `h1: plan -f /root/${project}/compose.yaml --json`,
  'h3: doctor --json',
];

const phases = {
  'one host': [
    'h1: init --name acme --role main --passphrase-file /root/pass',
    apply('shop'),
    'h1: status',
  ],
  'two hosts': ['h1: invite --role main --json', 'h2: join', 'wait: 20s', 'h1: status'],
  protected: [
    'h1: invite --witness --json',
    'h3: join',
    'h2: login --passphrase-file /root/pass',
    'wait: 30s',
    ...views('shop'),
  ],
  deployment: [
    'h1: apply -f /root/shop/next.yaml --no-push --yes',
    ...Array.from({ length: 10 }, () => ['h3: project ls', 'wait: 0.3s']).flat(),
    apply('shop'),
  ],
  pinned: [apply('notes'), 'wait: 5s', ...views('notes')],
  'enough memory': [
    `${apply('a')} --init-on h1`,
    `${apply('c', 'h2')} --init-on h2`,
    'wait: 10s',
    'h3: status',
    'h1: plan -f /root/b/compose.yaml --init-on h1 --json',
  ],
  'too little memory': [`${apply('b')} --init-on h1`, 'wait: 60s', 'h3: status', 'h3: alert ls'],
  'less memory needed': ['h1: down b --yes', 'wait: 20s', 'h3: status'],
  'path missing everywhere': [
    `${apply('share')} --init-on h1`,
    'wait: 10s',
    'h3: project show share',
  ],
  'path missing on the standby': [
    'h1: write /srv/share/file text',
    'wait: 40s',
    'h3: project show share',
  ],
  'path provided': [
    'h2: write /srv/share/file text',
    // A standby that has failed for this long tries again after at most 75 seconds.
    'wait: 80s',
    'h3: project show share',
    'h1: down share --yes',
  ],
  'lost standby': ['h2: power off', 'wait: 20s', ...views('shop')],
} satisfies Record<string, readonly string[]>;

let outputs: readonly StepOutput[];

beforeAll(async () => {
  await using thread = new SimulatorThread();
  const steps = Object.values(phases).flat();
  outputs = await thread.runScript({ hosts: ['h1', 'h2', 'h3'], files, steps });
}, 300_000);

function stepsOf(phase: keyof typeof phases, command: string): readonly StepOutput[] {
  const names = Object.keys(phases);
  const first = Object.values(phases).slice(0, names.indexOf(phase)).flat().length;
  return outputs
    .slice(first, first + phases[phase].length)
    .filter(({ step }) => step.split(': ')[1]!.startsWith(command));
}

function outputOf(phase: keyof typeof phases, command: string): StepOutput {
  return stepsOf(phase, command)[0]!;
}

function answerOf(phase: keyof typeof phases, command: string) {
  return JSON.parse(outputOf(phase, command).text.split('\n').at(-1)!);
}

function doctorOf(phase: keyof typeof phases) {
  return answerOf(phase, 'doctor').checks.find(
    ({ name }: { name: string }) => name === 'protection',
  );
}

describe('a project', () => {
  test.each([
    ['one host', 'shop cannot fail over because the environment has only one host'],
    ['two hosts', 'trellis invite --witness'],
  ] as const)('on %s is not protected, and status succeeds', (phase, reason) => {
    const { code, text } = outputOf(phase, 'status');
    expect(text.split('\n')[0]).toContain('1 project: 0 protected');
    expect(text).toContain(reason);
    expect(code).toBe(0);
  });

  test('on two servers with a witness is protected in every view', () => {
    expect(outputOf('protected', 'status').text).toMatch(/^[^\n]*1 project: 1 protected[^\n]*$/);
    expect(outputOf('protected', 'status --redundancy').text).toMatch(/shop-db .*1 more failure/);
    expect(outputOf('protected', 'project show').text).toContain('protected; ready on h2');
    expect(outputOf('protected', 'project ls').text).toMatch(/shop .* protected/);
    expect(answerOf('protected', 'plan').protection.state).toBe('protected');
    expect(doctorOf('protected').detail).toBe('1 project: 1 protected');
  });

  test('does not become unprotected during a deployment', () => {
    const states = stepsOf('deployment', 'project ls').map(({ text }) => text.split(/\s+/).at(-1));
    expect(states).toHaveLength(10);
    for (const state of states) expect(['protected', 'preparing']).toContain(state);
  });

  test('that mounts a host directory has the same reason in every view, and status succeeds', () => {
    const reason = 'notes stays on h1 because it mounts /srv/media';
    const status = outputOf('pinned', 'status');
    expect(status.text.split('\n')[0]).toContain('2 projects: 1 protected');
    expect(status.text.split('\n').filter((line) => line.includes(reason))).toHaveLength(1);
    expect(status.text).toContain('`trellis project import-dir notes /srv/media`');
    expect(status.code).toBe(0);
    expect(outputOf('pinned', 'apply').text).toContain(reason);
    expect(outputOf('pinned', 'project show').text).toContain(reason);
    expect(answerOf('pinned', 'plan').protection.reasons).toMatchObject([{ code: 'pinned' }]);
    expect(doctorOf('pinned').detail).toContain(reason);
  });

  test('is not protected if its standby lacks the memory for all projects that would arrive', () => {
    expect(outputOf('enough memory', 'status').text).toContain('4 projects: 3 protected');
    expect(answerOf('enough memory', 'plan').protection.reasons[0].code).toBe('no-capacity');
    const status = outputOf('too little memory', 'status');
    expect(status.text).toContain('5 projects: 1 protected');
    expect(status.text).toMatch(/a cannot fail over from h1 \(h2 would need 19.3 GB/);
    expect(status.code).toBe(1);
    expect(outputOf('too little memory', 'alert ls').text).toContain('no-failover');
    expect(outputOf('less memory needed', 'status').text).toContain('4 projects: 3 protected');
    expect(outputOf('less memory needed', 'status').code).toBe(0);
  });

  test('is not protected until its standby has a path that it needs', () => {
    for (const phase of ['path missing everywhere', 'path missing on the standby'] as const)
      expect(outputOf(phase, 'project show').text, phase).toMatch(
        /^share cannot fail over from h1 .*h2 has no \/srv\/share/m,
      );
    expect(outputOf('path provided', 'project show').text).toContain('protected; ready on h2');
  });

  test('whose standby is off is unprotected in every view', () => {
    const status = outputOf('lost standby', 'status');
    expect(status.text).toContain('4 projects: 0 protected');
    expect(status.text).toMatch(/^a, c and shop cannot fail over from h1 .*bring h2 back online$/m);
    expect(status.code).toBe(1);
    expect(outputOf('lost standby', 'project show').text).toContain('Bring h2 back online');
    expect(outputOf('lost standby', 'project ls').text).toMatch(/shop .* unprotected/);
    expect(answerOf('lost standby', 'plan').survival.survives).toBe(false);
    expect(doctorOf('lost standby').detail).toContain('cannot fail over');
  });
});
