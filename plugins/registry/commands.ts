import { mutation, dryRunFlag } from '../../daemon/commands/flags.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { imagePattern } from '../../daemon/commands/core/containers.ts';
import type { ImageRow } from '../../daemon/answers/image.ts';

export default section('looking', {
  'image tag': command({
    summary: "Add an image that was uploaded to this host's registry to the cluster",
    ...mutation('operator'),
    otherEnv: 'refuse',
    timeLimitMs: 3_600_000,
    positionals: [
      { name: 'NAME', param: 'image', pattern: [imagePattern] },
      { name: 'DIGEST', param: 'digest', pattern: [/^sha256:[0-9a-f]{64}$/] },
    ],
    flags: [dryRunFlag],
    audited: ['image', 'digest'],
    answer: typed<ImageRow>(),
  }),
});
