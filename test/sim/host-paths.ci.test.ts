/** Checks on simulated machines how a project imports a host directory, and what happens if the disk of one is missing. */
import { beforeAll, describe, expect, test } from 'vitest';
import { image } from '../explorer/projects.ts';
import { SimulatorThread, type StepOutput } from './machines/thread.ts';

const compose = (...volumes: readonly string[]): string =>
  `services:\n  app: { image: '${image}', restart: always, volumes: ${JSON.stringify(volumes)} }\n`;

const files = {
  '/root/pass': 'vk7qa-m2xdw-9hrtz-c4bne',
  '/root/notes/compose.yaml': compose('/srv/media:/media', '/srv/media/films:/films:ro'),
  '/root/viewer/compose.yaml': compose('/srv/media/films:/films:ro'),
  '/root/disk/compose.yaml': compose('/mnt/disk:/data'),
  '/root/share/compose.yaml': `${compose('/mnt/share:/data')}x-trellis: { paths: { /mnt/share: shared } }`,
  '/srv/media/films/one': 'first',
  '/exports/disk/file': 'data',
  '/mnt/disk/stray': '',
  '/mnt/share/stray': '',
};

const apply = (name: string): string =>
  `h1: apply -f /root/${name}/compose.yaml --no-push --wait --yes`;
const login = (host: string): string => `${host}: login --passphrase-file /root/pass`;
const reboot = ['h1: power off', 'h1: power on', 'wait: 40s', login('h1')];
const copy = '/srv/trellis/notes/imported/srv+media/films/one';

const phases = {
  setup: [
    'h1: init --name acme --role main --passphrase-file /root/pass',
    'h1: invite --role main --json',
    'h2: join',
    'h1: invite --witness --json',
    'h3: join',
    login('h2'),
    'wait: 20s',
    apply('notes'),
    apply('viewer'),
  ],
  refused: [
    'h1: project import-dir notes --yes',
    'h1: project import-dir notes /etc --yes',
    'h1: project import-dir notes /srv/other --yes',
    'h1: project import-dir notes /srv/media/films --yes',
  ],
  preview: ['h1: down viewer --yes', 'h2: project import-dir notes --dry-run', `h1: cat ${copy}`],
  imported: [
    'h2: project import-dir notes --yes',
    'h1: cat /srv/media/films/one',
    'h1: write /srv/media/films/one stale',
    'wait: 20s',
    `${apply('notes')} --json`,
    'h1: status',
  ],
  'applied again': ['h1: down notes --yes', 'wait: 10s', apply('notes'), 'wait: 20s', 'h1: status'],
  failover: ['h1: power off', 'wait: 30s', 'h2: ps notes-app', `h2: cat ${copy}`],
  undone: [
    'h1: power on',
    'wait: 30s',
    login('h1'),
    'h1: project move notes h1 --yes',
    'h2: project import-dir notes --undo --yes',
    `${apply('notes')} --json`,
    'h1: status',
    'h1: down notes --yes',
  ],
  'disk missing': [
    'h1: mount /exports/disk /mnt/disk',
    apply('disk'),
    ...reboot,
    'h1: ps disk-app',
    'h1: status',
  ],
  'disk returns': [
    'h1: mount /exports/disk /mnt/disk',
    'wait: 12s',
    'h1: ps disk-app',
    'h1: status',
  ],
  accepted: [...reboot, 'h2: host accept-paths h1 --yes', 'wait: 8s', 'h1: ps disk-app'],
  'share missing': [
    'h1: mount /exports/disk /mnt/share',
    'h2: write /etc/fstab nas:/share /mnt/share nfs nofail',
    `${apply('share')} --init-on h1`,
    'wait: 20s',
    'h1: status',
  ],
  'share returns': ['h2: mount /exports/disk /mnt/share', 'wait: 15s', 'h1: project show share'],
} satisfies Record<string, readonly string[]>;

let outputs: readonly StepOutput[];

beforeAll(async () => {
  await using thread = new SimulatorThread();
  const steps = Object.values(phases).flat();
  outputs = await thread.runScript({ hosts: ['h1', 'h2', 'h3'], files, steps });
}, 300_000);

function stepsOf(phase: keyof typeof phases, command: string): readonly StepOutput[] {
  const first = Object.values(phases).slice(0, Object.keys(phases).indexOf(phase)).flat().length;
  return outputs
    .slice(first, first + phases[phase].length)
    .filter(({ step }) => step.split(': ')[1]!.startsWith(command));
}

function textOf(phase: keyof typeof phases, command: string): string {
  return stepsOf(phase, command)[0]!.text;
}

describe('project import-dir', () => {
  test('refuses a directory that another project mounts, a system path, and paths that are not whole mounts', () => {
    expect(stepsOf('refused', 'project').map(({ code, text }) => code !== 0 && text)).toEqual(
      ['viewer-app mounts', 'belongs to the system', 'mounts no /srv/other', 'also mounts'].map(
        (reason) => expect.stringContaining(reason),
      ),
    );
  });

  test('names what it would touch, and copies nothing in a dry run', () => {
    expect(textOf('preview', 'project')).toMatch(
      /copy \/srv\/media .*stop notes-app.*unpin notes/s,
    );
    expect(stepsOf('preview', 'cat')[0]!.code).toBe(1);
  });

  test('leaves the original, and the project is then protected', () => {
    expect(textOf('imported', 'cat')).toBe('first');
    expect(textOf('imported', 'status')).toContain('1 project: 1 protected');
  });

  test('is not reverted by `apply`, or by `down` and `apply`', () => {
    expect(textOf('imported', 'apply')).toContain('"changed":0');
    expect(stepsOf('applied again', 'down')[0]!.code).toBe(0);
    expect(textOf('applied again', 'status')).toContain('1 project: 1 protected');
  });

  test('lets the project fail over with its files', () => {
    expect(textOf('failover', 'ps')).toMatch(/h2 +running/);
    expect(textOf('failover', 'cat')).toBe('first');
  });

  test('can be undone, which pins the project again', () => {
    expect(textOf('undone', 'project import-dir')).toContain('writes since the import are only in');
    expect(textOf('undone', 'apply')).toContain('"changed":0');
    expect(textOf('undone', 'status')).toContain('stays on h1 because it mounts /srv/media');
  });
});

describe('a host path whose disk is not mounted', () => {
  test('keeps its project from starting after a boot, and is reported with a remedy', () => {
    expect(textOf('disk missing', 'ps')).not.toMatch(/h1 +running/);
    const [{ code, text }] = stepsOf('disk missing', 'status') as [StepOutput];
    expect(code).not.toBe(0);
    expect(text).toContain('was on the disk at /mnt/disk, which is not mounted');
    expect(text).toContain('`trellis host accept-paths h1`');
    expect(text).not.toContain('force-active');
  });

  test.each(['disk returns', 'accepted'] as const)('lets it start after: %s', (phase) => {
    expect(textOf(phase, 'ps')).toMatch(/h1 +running/);
  });

  test('makes a standby unfit until it is mounted, even if it has never been', () => {
    expect(textOf('share missing', 'status')).toMatch(
      /share cannot fail over.*\/etc\/fstab.*accept-paths h2/,
    );
    expect(textOf('share returns', 'project')).toMatch(/(?<!un|not )protected/);
  });
});
