/** Commands for what the operators and tokens of a project may use outside it. */
import {
  editFlags,
  mutation,
  projectArg,
  readOnlyAccess,
  stringsFlag,
  waitTimeLimitMs,
} from '../../daemon/commands/flags.ts';
import { listView } from '../../daemon/commands/layout.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { editView } from '../../daemon/commands/views/edits.ts';

export interface GrantRow {
  readonly project: string;
  /** 'domain', 'port', 'network', 'image', 'secret' or 'service'. */
  readonly kind: string;
  readonly name: string;
}

export interface OwnerRow {
  /** 'domain', 'image', 'storage' or 'uploaded file'. */
  readonly kind: string;
  readonly name: string;
  /** The project or file that the resource belongs to. Null if it belongs to the environment. */
  readonly owner: string | null;
  /** False if nothing uses the resource now. It keeps its owner. */
  readonly isUsed: boolean;
}

const limits = { countMax: 100, max: 253, default: [] } as const;

const changesGrants = {
  ...mutation('admin'),
  timeLimitMs: waitTimeLimitMs,
  positionals: [projectArg],
  flags: [
    stringsFlag(
      'domain',
      'DOMAIN',
      "Domain for sites; '*.example.com' covers subdomains that have no other owner",
      limits,
    ),
    stringsFlag('port', 'PORT', 'Port to publish on the hosts', limits),
    stringsFlag('network', 'NAME', 'Shared network to join, or subnet to use', limits),
    stringsFlag('image', 'NAME', 'Private image to run, build and push, with any tag', limits),
    stringsFlag('secret', 'NAME', 'Secret to read', limits),
    stringsFlag('service', 'NAME', 'Service to depend on and to use in templates', limits),
    ...editFlags,
  ],
  audited: ['domain', 'port', 'network', 'image', 'service'],
  view: editView,
} as const;

export default section('cluster', {
  'project grant': command({
    summary: "Let a project's operators, tokens and repository use a domain, port or more",
    about: 'All flags are repeatable. The project does not have to exist yet.',
    ...changesGrants,
    answer: typed<EditAnswer>(),
    examples: ['trellis project grant shop --domain shop.example.com --port 8080'],
  }),
  'project revoke': command({
    summary: 'Remove grants of a project',
    about: 'Services and sites keep what they already use.',
    ...changesGrants,
    answer: typed<EditAnswer>(),
    examples: ['trellis project revoke shop --port 8080'],
  }),
  'project owners': command({
    summary: 'List the owners of domains, private images, storage and uploaded files',
    ...readOnlyAccess,
    examples: ['trellis project owners'],
    answer: typed<readonly OwnerRow[]>(),
    view: listView<OwnerRow>('no domains, private images, storage or uploaded files', (row) => ({
      KIND: row.kind,
      NAME: row.name,
      OWNER: row.owner ?? '(environment)',
      USED: row.isUsed ? 'yes' : 'no',
    })),
  }),
  'project grants': command({
    summary: 'List what projects may use outside themselves',
    ...readOnlyAccess,
    examples: ['trellis project grants'],
    answer: typed<readonly GrantRow[]>(),
    view: listView<GrantRow>('no grants; add one with `trellis project grant`', (row) => ({
      PROJECT: row.project,
      KIND: row.kind,
      NAME: row.name,
    })),
  }),
});
