/** The commands that connect the CLI to a cluster from another machine. */
import { section } from '../command.ts';
import { stringFlag } from '../flags.ts';

const handler = 'context';
const name = { name: 'NAME', param: 'name', complete: 'context' } as const;

export const contextCommands = section('cluster', {
  'context add': {
    summary: 'Save how to reach a cluster from this machine, over SSH or HTTPS',
    about:
      'Commands use the first address that responds. The first context becomes the default. Repeat the command to change the addresses.',
    positionals: [name, { name: 'ADDRESS', param: 'addresses', isMany: true }],
    flags: [
      stringFlag(
        'ca',
        'FILE',
        "The CA certificate for HTTPS, as PEM or as the output of `trellis info --json` ('-' for standard input)",
        { complete: 'file' },
      ),
    ],
    examples: [
      'trellis context add prod root@h1.example.com root@h2.example.com',
      'trellis context add prod https://h1.example.com:8443 https://h2.example.com:8443 --ca ca.pem',
    ],
    handler,
  },
  'context ls': { summary: 'List the saved contexts', examples: ['trellis context ls'], handler },
  'context use': {
    summary: "Set the default context; `local` is this machine's own daemon",
    positionals: [name],
    examples: ['trellis context use prod', 'trellis context use local'],
    handler,
  },
  'context rm': {
    summary: 'Remove a context from this machine',
    positionals: [name],
    examples: ['trellis context rm prod'],
    handler,
  },
  'context relay': {
    summary:
      'Connect standard input and output to the daemon; an SSH context runs this on the host',
    examples: ['trellis context relay'],
    handler,
  },
});
