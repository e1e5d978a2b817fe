/** Declares channels, which receive notifications about findings. */
import { formatDuration } from '../../crdt/durations.ts';
import { join, type FileErrors, type FileNode } from '../../crdt/file/file-tree.ts';
import { keysIn, reporterFor } from '../../crdt/file/locate.ts';
import { secretNameError } from '../../crdt/files/secrets.ts';
import type { Kind, Named, ObjectSpec } from '../../crdt/kinds/field.ts';
import { checkedText, nameOf, oneOf, time } from '../../crdt/kinds/forms.ts';
import { listForm } from '../../crdt/kinds/lists.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { channelTypes, type ChannelType } from './schema/channel-types.ts';
import { named } from '../../crdt/privileges/references.ts';

interface ChannelFields {
  readonly type: ChannelType;
  readonly secret?: string;
  readonly to?: readonly string[];
  readonly from?: string;
  readonly severity: 'warn' | 'bad';
  readonly afterMs: number;
  readonly repeatMs?: number;
  readonly role?: string;
}

export interface Channel extends Named, ChannelFields {}
export interface ChannelSpec extends ObjectSpec, Partial<ChannelFields> {}

export const channelsMax = 20;
const weekMs = 7 * 86_400_000;
const addressHint = 'a mail address such as ops@example.com';

export function isMailAddress(text: string): boolean {
  return /^[\w.+=%'-]{1,64}@[a-z\d][a-z\d.-]{0,188}$/i.test(text);
}

export function secretOf({ name, secret }: ChannelSpec): string {
  return secret ?? `channel-${name}`;
}

/** Returns why the fields of a channel do not fit its type, or null. */
export function combinationError({ type, to, from }: Partial<ChannelSpec>): string | null {
  if (type === 'mail') return to === undefined ? 'a mail channel needs recipients in `to`' : null;
  return to === undefined && from === undefined ? null : 'only a mail channel has `to` and `from`';
}

/** Every field decides who hears of a problem, so only an admin may change it. */
function field(title: string, about: string, example: string) {
  const privilege = (value: unknown) => {
    const text = typeof value === 'number' ? formatDuration(value) : String(value);
    return [{ what: 'sends findings out of the cluster', item: `${title} ${text}` }];
  };
  return {
    title,
    about,
    example,
    promotion: 'stays',
    change: 'nothing',
    refersTo: 'none',
    privilege,
  } as const;
}

const channel: Kind<Channel, ChannelSpec, 'channels'> = {
  section: 'channels',
  about: 'Channels receive a notification when a problem appears, and when it is resolved.',
  countMax: channelsMax,
  level: 7,
  otherNames: { url: 'secret', for: 'after', delay: 'after' },
  fields: {
    type: {
      ...field('type', 'The service that receives the notifications.', 'ntfy'),
      form: oneOf(channelTypes),
      isRequired: true,
    },
    secret: {
      ...field('secret', 'The secret with the URL. Defaults to `channel-NAME`.', 'ntfy-url'),
      form: checkedText('name of a secret', secretNameError),
      refersTo: named('secret'),
    },
    to: {
      ...field('recipients', 'The recipients of a mail channel.', '[ops@example.com]'),
      form: listForm({
        words: addressHint,
        countMax: 20,
        read: (text) => (isMailAddress(text) ? text : null),
      }),
    },
    from: {
      ...field('sender', 'The sender of mail. Defaults to the first recipient.', 'ops@example.com'),
      form: checkedText(addressHint, (text) =>
        isMailAddress(text) ? null : `must be ${addressHint}`,
      ),
    },
    severity: {
      ...field('severity', 'With `bad`, only failures are sent, and no warnings.', 'bad'),
      form: oneOf(['warn', 'bad']),
      default: 'warn',
    },
    afterMs: {
      ...field('delay', 'How long a problem must last before it is sent.', '30m'),
      inFile: 'after',
      form: time({ minMs: 0, maxMs: weekMs }),
      default: 30_000,
    },
    repeatMs: {
      ...field('repeat interval', 'Sends an unacknowledged problem again after this time.', '4h'),
      inFile: 'repeat',
      form: time({ minMs: 600_000, maxMs: weekMs }),
    },
    role: {
      ...field('role', 'Only hosts of this role get the URL and send.', 'web'),
      form: nameOf('role'),
      refersTo: named('role'),
    },
  },
  check: (spec, { fields, path, errors }) => {
    const [at, reason] = [fields.get('type')?.at, combinationError(spec)];
    const hasOwnError = spec.type === undefined || (fields.has('to') && spec.to === undefined);
    if (at !== undefined && reason !== null && !hasOwnError)
      errors.add(at, join(path, 'type'), `${path}: ${reason}`);
  },
};

function checkFile(
  { channels = [] }: { readonly channels?: readonly ChannelSpec[] },
  tree: FileNode,
  errors: FileErrors,
  existing?: { readonly secrets?: ReadonlyMap<string, unknown>; hasRole?(name: string): boolean },
): void {
  if (existing === undefined) return;
  const report = reporterFor(tree, errors);
  const hasSecret = (name: string): boolean =>
    existing.secrets?.has(name) === true || keysIn(tree, 'secrets').includes(name);
  for (const one of channels) {
    const { name, role, type, secret } = one;
    const isUnknown = role !== undefined && existing.hasRole?.(role) === false;
    if (isUnknown && !keysIn(tree, 'roles').includes(role))
      report(['channels', name, 'role'], `there is no role ${role}`);
    if ((type !== 'mail' || secret !== undefined) && !hasSecret(secretOf(one)))
      report(
        ['channels', name],
        `store its URL first, with \`trellis secret put ${secretOf(one)}\``,
      );
  }
}

export default defineSchema({ kinds: { channel }, checkFile });
