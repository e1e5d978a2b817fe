/** Commands that connect the user's machine to a container. */
import { hostFlag, stringFlag, overrideFlag, section } from '../../daemon/sdk/commands.ts';

const onHost = hostFlag('Use the instance on this host');

export default section('services', {
  cp: {
    call: 'service/exec',
    summary: 'Copy a file or directory to or from a container',
    about:
      'Write the path in the container as SERVICE:PATH or INSTANCE:PATH. If TARGET is a directory, SOURCE is copied into it. ' +
      "End SOURCE with /. to copy only its contents. The copies belong to the container's user, or to you.",
    positionals: [
      { name: 'SOURCE', param: 'source', only: 'cli' },
      { name: 'TARGET', param: 'target', only: 'cli' },
    ],
    flags: [onHost, overrideFlag],
    examples: ['trellis cp db:/tmp/dump.sql .', 'trellis cp themes site:/var/www'],
    handler: () => import('./cli/copy.ts'),
  },
  forward: {
    call: 'service/exec',
    summary: "Open a service's TCP port on this machine",
    about:
      'The port need not be published. A LOCAL port of 0 chooses a free one. Runs until interrupted.',
    positionals: [
      { name: 'SERVICE', param: 'service', complete: 'service' },
      { name: '[LOCAL:]PORT', param: 'ports', only: 'cli' },
    ],
    flags: [
      stringFlag('address', 'IP', 'Local address to listen on (default: 127.0.0.1)'),
      onHost,
      overrideFlag,
    ],
    examples: ['trellis forward db 5432', 'trellis forward site 8080:80'],
    handler: () => import('./cli/forward.ts'),
  },
});
