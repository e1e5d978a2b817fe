/** Commands for the logs and processes of containers, and for images and volumes. */
import type { ImagesFound } from '../../answers/apply.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import type {
  ImageRow,
  ListedImage,
  ImagesRemovedAnswer,
  VolumeRow,
  VolumesRemovedAnswer,
} from '../../answers/image.ts';
import type {
  ClientLine,
  Collected,
  ExecAnswer,
  LogsAnswer,
  OutputChunk,
  OutputEnd,
  OutputGap,
  OutputOf,
  OutputText,
} from '../../answers/wire.ts';
import { command, section, typed } from '../command.ts';
import {
  booleanFlag,
  confirmDryRun,
  dryRunFlag,
  durationFlag,
  editFlags,
  followFlag,
  integerFlag,
  labelFlags,
  mutation,
  readOnlyAccess,
  stringFlag,
} from '../flags.ts';
import { imageLs, imagePush, volumeLs } from '../views/services.ts';
import { anyServiceArg, onlyHostFlag, projectFlag } from './services.ts';

export const imagePattern = /^[A-Za-z0-9][A-Za-z0-9._/:@-]{0,511}$/;
const imageArg = { name: 'NAME', param: 'image', pattern: [imagePattern] } as const;
const imagesArg = { ...imageArg, param: 'images', isMany: true } as const;
const transferTimeLimitMs = 3_600_000;
const volumeHostFlag = { ...onlyHostFlag, max: 200 } as const;

const instanceArg = { name: 'INSTANCE', param: 'instance', max: 200 } as const;
const instanceFlag = stringFlag('instance', 'I', 'Limit to this instance, such as site-0', {
  complete: 'instance',
  max: 200,
});

export const overrideFlag = booleanFlag(
  'override',
  'Run although the environment requires approval; this raises an alarm',
  {
    isOptional: true,
  },
);

const logFlags = [
  followFlag('Stream new output until interrupted'),
  integerFlag('tail', 'N', 'Show only the last N lines of each instance', {
    short: 'n',
    min: 0,
    max: 100_000,
  }),
  durationFlag('since', 'TIME', 'Show only output newer than this duration', {
    param: 'sinceMs',
    min: 0,
  }),
  stringFlag('before', 'TIME', 'Show only output before this time, such as 14:02:11 or 5m'),
  integerFlag(
    'attempt',
    'N',
    'Show only one run of the container: 0 is the latest, 1 the one before it',
    { min: 0, max: 1_000 },
  ),
  booleanFlag('exits', 'Also show when and how each process exited', {
    alias: 'ends',
    param: 'ends',
    isOptional: true,
  }),
  booleanFlag('timestamps', 'Prefix each line with a timestamp', { short: 't' }),
  booleanFlag('text', 'Send timestamped lines instead of raw bytes', {
    isOptional: true,
    only: 'api',
  }),
  {
    name: 'after',
    kind: 'string',
    summary:
      'Return only output after this time, such as that of the newest line received. `service/logs` also accepts one time per HOST/INSTANCE.',
    only: 'api',
  },
] as const;

const commandArg = {
  name: 'CMD',
  param: 'cmd',
  isRest: true,
  max: 65_536,
  countMin: 1,
  countMax: 1_000,
} as const;
const execContextFlags = [
  {
    name: 'set-env',
    short: 'e',
    kind: 'variables',
    value: 'K=V',
    param: 'environment',
    pairsOf: 'env',
    summary:
      'Set an environment variable (same as `--env K=V`); K without a value passes your local value',
    default: {},
  },
  stringFlag(
    'user',
    'USER',
    'Run as this user in the container (name or UID, optionally USER:GROUP)',
    { short: 'u', min: 1, max: 200 },
  ),
  stringFlag('workdir', 'DIR', 'Working directory inside the container', {
    short: 'w',
    min: 1,
    max: 4_096,
  }),
  overrideFlag,
] as const;
const terminalSize = { kind: 'integer', min: 1, max: 10_000, only: 'api' } as const;
const execFlags = [
  ...execContextFlags,
  stringFlag(
    'transfer',
    'KIND',
    'Instead of running a program, read or write a path as a tar archive, or connect to or test a port',
    { choices: ['download', 'upload', 'connect', 'probe'], only: 'api' },
  ),
  booleanFlag('is-tty', 'Allocate a TTY', { only: 'api' }),
  { ...terminalSize, name: 'columns', summary: 'Width of the TTY' },
  { ...terminalSize, name: 'rows', summary: 'Height of the TTY' },
] as const;

export const containerCommands = section('services', {
  'service logs': command({
    summary: "Show the logs of a service's instances from all hosts",
    ...readOnlyAccess,
    positionals: [{ ...anyServiceArg, isOptional: true }],
    flags: [
      ...logFlags,
      {
        ...projectFlag,
        summary: 'Show the logs of all services in this project instead of one SERVICE',
      },
      onlyHostFlag,
      instanceFlag,
    ],
    answer: typed<LogsAnswer>(),
    messages: typed<OutputOf | OutputChunk | OutputText | OutputEnd | OutputGap>(),
  }),
  exec: command({
    call: 'service/exec',
    summary: 'Run a command in a service instance on any host',
    about:
      "Exits with the command's exit code. A TTY is allocated if standard input and output are terminals.",
    ...mutation('local'),
    positionals: [anyServiceArg, commandArg],
    flags: [
      onlyHostFlag,
      instanceFlag,
      booleanFlag('tty', 'Allocate a TTY', { short: 't', only: 'cli' }),
      booleanFlag(
        'interactive',
        'Forward standard input (always on; accepted for compatibility with `docker exec`)',
        { short: 'i', only: 'cli' },
      ),
      booleanFlag('no-tty', 'Do not allocate a TTY', { short: 'T', only: 'cli' }),
      ...execFlags,
    ],
    examples: [
      'trellis exec site -- ls -l /',
      'trellis exec db --host h2 -- psql',
      'trellis exec -u www-data -w /app site php occ status',
    ],
    audited: ['user', 'workdir'],
    answer: typed<ExecAnswer>(),
    messages: typed<OutputChunk>(),
    input: typed<ClientLine>(),
    handler: 'exec',
  }),
  console: {
    call: 'service/exec',
    summary: "Open a service's own console, such as psql",
    about: "Runs the command in the container's variable CONSOLE_COMMAND, with /bin/sh.",
    positionals: [anyServiceArg],
    flags: [onlyHostFlag, instanceFlag, ...execContextFlags],
    examples: ['trellis console site'],
    handler: 'exec',
  },
  shell: {
    call: 'service/exec',
    summary: 'Open a shell in a service instance',
    positionals: [anyServiceArg],
    flags: [onlyHostFlag, instanceFlag, ...execContextFlags],
    examples: ['trellis shell site', 'trellis shell site --instance site-1'],
    handler: 'exec',
  },
  'instance logs': command({
    summary: 'Show the logs of an instance on this host',
    ...readOnlyAccess,
    withoutEnv: true,
    positionals: [instanceArg],
    flags: logFlags,
    answer: typed<Collected>(),
    messages: typed<OutputChunk | OutputText | OutputEnd | OutputGap>(),
  }),
  'instance exec': command({
    summary: 'Run a command in an instance on this host',
    ...mutation('local'),
    withoutEnv: true,
    positionals: [instanceArg, commandArg],
    flags: execFlags,
    audited: ['instance', 'user', 'workdir'],
    answer: typed<ExecAnswer>(),
    messages: typed<OutputChunk>(),
    input: typed<ClientLine>(),
  }),
  'image push': command({
    summary: 'Push a local image to the cluster',
    about:
      "Hosts then fetch the image's layers from each other, so no registry is needed. A project that runs the tag keeps its version until it is deployed. In a context, the image comes from the Docker on your machine.",
    ...mutation('operator'),
    timeLimitMs: transferTimeLimitMs,
    positionals: [imageArg],
    flags: [
      ...editFlags,
      ...labelFlags,
      {
        name: 'manifest',
        kind: 'string',
        only: 'api',
        pattern: [/^[0-9a-f]{64}$/],
        summary: "Use the image with this manifest from `image/store`, instead of the engine's",
      },
    ],
    examples: ['trellis image push demo/site:7.1'],
    audited: ['image', 'manifest'],
    answer: typed<ImageRow & EditAnswer>(),
    view: imagePush,
    handler: 'image-push',
  }),
  'image ls': command({
    summary: 'List the images stored in the cluster, and the projects that run them',
    ...readOnlyAccess,
    examples: ['trellis image ls'],
    answer: typed<readonly ListedImage[]>(),
    view: imageLs,
  }),
  'image rm': command({
    summary: 'Remove unused images from the cluster',
    about:
      'An image cannot be removed while a service needs it to run or to roll back. Hosts free the disk space within about an hour.',
    ...mutation('operator'),
    positionals: [
      { ...imagesArg, isOptional: true, complete: 'image', countMax: 250, default: [] },
    ],
    flags: [booleanFlag('unused', 'Remove all unused images'), ...editFlags],
    examples: ['trellis image rm demo/site:7.0', 'trellis image rm --unused --dry-run'],
    answer: typed<ImagesRemovedAnswer>(),
    view: ({ removed, partly = [] }) =>
      removed
        .map(
          (image) => `removed ${partly.includes(image) ? 'the unused versions of ' : ''}${image}`,
        )
        .join('\n') || 'no unused images',
  }),
  'image find': command({
    summary: 'Check which images are available on this host, in the cluster or in a registry',
    ...readOnlyAccess,
    access: 'operator',
    positionals: [{ ...imagesArg, countMax: 1_000 }],
    answer: typed<ImagesFound>(),
  }),
  'image store': command({
    summary: 'Check for or store an image layer or file that a client or a linked cluster sends',
    ...readOnlyAccess,
    access: 'operator',
    timeLimitMs: transferTimeLimitMs,
    answer: typed<{ readonly isStored: boolean }>(),
    messages: typed<null>(),
    input: typed<ClientLine>(),
  }),
  'image fetch': command({
    summary: 'Pull an image from its registry so that this host can provide it to the cluster',
    ...readOnlyAccess,
    access: 'local',
    timeLimitMs: transferTimeLimitMs,
    withoutEnv: true,
    positionals: [imageArg],
    answer: typed<ImageRow>(),
  }),
  'image keep': command({
    summary: 'Download service images and files to this host as an additional copy',
    ...readOnlyAccess,
    access: 'local',
    timeLimitMs: transferTimeLimitMs,
    withoutEnv: true,
    positionals: [
      { name: 'BLOB', param: 'blobs', isMany: true, pattern: [/^[0-9a-f]{64}$/], countMax: 1_000 },
    ],
    answer: typed<{ readonly kept: number }>(),
  }),
  'volume ls': command({
    summary: 'List volumes on hosts, including those of removed services',
    about:
      "An image can declare directories as volumes. If no Trellis storage covers such a directory, the host's container engine keeps its data until you delete it.",
    ...readOnlyAccess,
    flags: [volumeHostFlag],
    examples: ['trellis volume ls', 'trellis volume ls --host h2'],
    answer: typed<readonly VolumeRow[]>(),
    view: volumeLs,
  }),
  'volume rm': command({
    summary: 'Delete volumes and all data in them',
    ...mutation('local'),
    positionals: [
      {
        name: 'NAME',
        param: 'names',
        isMany: true,
        complete: 'volume',
        pattern: [/^[A-Za-z0-9][A-Za-z0-9_.-]{0,254}$/],
        countMin: 1,
        countMax: 250,
      },
    ],
    flags: [volumeHostFlag, dryRunFlag],
    examples: ['trellis volume rm trellis-1a2b3c4d-blog-0.data --host h2'],
    answer: typed<VolumesRemovedAnswer>(),
    view: ({ removed }) => `deleted ${removed.join(', ')}`,
    confirm: confirmDryRun,
  }),
});
