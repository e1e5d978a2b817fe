/** Container settings for groups, process and CPU limits, and the image's platform. */
import { like, type Setting } from './setting.ts';
import { imageReferences } from '../../privileges/references.ts';

export const limitSettings = {
  groupAdd: {
    title: 'groups',
    about: "Additional groups for the container's user.",
    example: '[video]',
    as: 'texts',
    isText: like(/^[A-Za-z0-9_][A-Za-z0-9_.-]*$/),
    words: 'a list of group names or IDs',
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  pidsMax: {
    title: 'process limit',
    about: 'The maximum number of processes and threads in the container.',
    example: '200',
    as: 'count',
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  cpuSet: {
    title: 'CPU set',
    about: 'The CPUs that the container may run on.',
    example: "'0-2,5'",
    as: 'text',
    isText: like(/^\d{1,4}(-\d{1,4})?(,\d{1,4}(-\d{1,4})?)*$/),
    words: ['a CPU list', " such as '0-2,5'"],
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  platform: {
    title: 'platform',
    about:
      'The OS and CPU architecture that the image requires. The service only runs on matching hosts.',
    example: 'linux/arm64',
    as: 'text',
    isText: like(/^[a-z0-9]+(\/[a-z0-9_]+(\/[a-z0-9]+)?)?$/),
    words: ['a platform', " such as 'linux/arm64'"],
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  imageVersion: {
    title: 'image version',
    about:
      'The image, pinned to the digest that its tag had when the service was applied. `apply` sets this field if the hosts have different CPU architectures, so that each ' +
      'pulls its own variant of the same image.',
    example: `demo/site:1@sha256:${'0'.repeat(64)}`,
    as: 'text',
    isText: like(/^[^\s@]+@sha256:[0-9a-f]{64}$/),
    words: 'an image name with a digest',
    level: 4,
    refersTo: imageReferences,
    privilege: 'none',
  },
} as const satisfies Record<string, Setting>;
