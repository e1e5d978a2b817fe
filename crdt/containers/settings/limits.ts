/** Container settings for groups, process and CPU limits, and the image's platform. */
import { like } from './setting.ts';
import type { Setting } from './setting.ts';

export const limitSettings = {
  groupAdd: {
    title: 'groups',
    about: 'Further groups of the program.',
    example: '[video]',
    as: 'texts',
    isText: like(/^[A-Za-z0-9_][A-Za-z0-9_.-]*$/),
    words: 'a list of groups, by name or number',
    level: 4,
    privilege: 'none',
  },
  pidsMax: {
    title: 'number of processes',
    about: 'The most processes and threads at the same time.',
    example: '200',
    as: 'count',
    level: 4,
    privilege: 'none',
  },
  cpuSet: {
    title: 'processors it may use',
    about: 'Processors that the program may run on.',
    example: "'0-2,5'",
    as: 'text',
    isText: like(/^\d{1,4}(-\d{1,4})?(,\d{1,4}(-\d{1,4})?)*$/),
    words: "processors such as '0-2,5'",
    level: 4,
    privilege: 'none',
  },
  platform: {
    title: 'system and processor',
    about: 'System and processor that the image needs. Other hosts do not run the service.',
    example: 'linux/arm64',
    as: 'text',
    isText: like(/^[a-z0-9]+(\/[a-z0-9_]+(\/[a-z0-9]+)?)?$/),
    words: "a system and processor, such as 'linux/arm64'",
    level: 4,
    privilege: 'none',
  },
  imageVersion: {
    title: 'version of its image',
    about:
      'The image with the digest that its tag had when the service was applied. `apply` writes this field if hosts have several kinds of processors, each of which ' +
      'fetches an image of its own.',
    example: `demo/site:1@sha256:${'0'.repeat(64)}`,
    as: 'text',
    isText: like(/^[^\s@]+@sha256:[0-9a-f]{64}$/),
    words: 'the name of an image with its digest',
    level: 4,
    privilege: 'none',
  },
} as const satisfies Record<string, Setting>;
