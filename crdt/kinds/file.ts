/** Declares configuration files, which are mounted into containers or written to the hosts of a role. */
import { needsAdmin, unlistedPathGrants } from '../privileges/host-paths.ts';
import type { Grant, Rules } from '../privileges/privilege.ts';
import { reportInvalid } from '../file/field-reader.ts';
import { filesLevel, type ConfigFile } from '../files/model.ts';
import { fileNameError, hostPathError } from '../files/names.ts';
import type { Form, Kind, Named, ObjectSpec } from './field.ts';
import { bodiesIn, bodyParts, checkBody, variantsForm } from './file-body.ts';
import { checkedText, isText, nameOf, oneLeaf, oneOf, checkedName } from './forms.ts';
import { named } from '../privileges/references.ts';

export interface FileSpec extends ObjectSpec, Partial<Omit<ConfigFile, keyof Named>> {}

const modeRule = 'must be three octal digits, such as 644 or 0600';

/** The `mode` field. It is parsed from its source text, because YAML would read 644 and 0644 as decimal numbers. */
const mode: Form<string> = oneLeaf({
  type: 'three octal digits, with an optional leading 0',
  schema: { type: ['string', 'integer'] },
  read: (node, path, errors) => {
    const digits = /^(?:0o?)?([0-7]{3})$/.exec(node.kind === 'scalar' ? node.text.trim() : '')?.[1];
    return digits === undefined ? reportInvalid(node, path, errors, modeRule) : `0${digits}`;
  },
  isGood: isText,
  fault: (text) => (/^0[0-7]{3}$/.test(text) ? null : modeRule),
});

const ownerTypeName = 'USER or USER:GROUP, as IDs or names';

function ownerError(text: string): string | null {
  const parts = text.split(':');
  const isGood = parts.every((part) => /^(\d{1,9}|[A-Za-z_][\w.-]{0,31})$/.test(part));
  return isGood && parts.length <= 2 ? null : `must be ${ownerTypeName}`;
}

function systemFileGrants(path: string, file: FileSpec, rules: Rules): readonly Grant[] {
  const { template, content, blob, variants = [], mode: permissions, owner, role } = file;
  const bodies = variants.map((one) => [one.when, one.template, one.content, one.blob]);
  const detail = JSON.stringify([template, content, blob, bodies, permissions, owner, role]);
  if (!needsAdmin(path)) return unlistedPathGrants(path, rules, detail);
  return [{ what: 'writes a system file', item: path, detail }];
}

export const fileKind: Kind<ConfigFile, FileSpec, 'configFiles'> = {
  section: 'configFiles',
  isRemovalHarmless: true,
  inFile: 'files',
  about: 'Configuration files that are mounted into containers or written to the hosts of a role.',
  countMax: 1_000,
  level: filesLevel,
  readName: checkedName(fileNameError),
  otherNames: { data: 'content', text: 'content', user: 'owner', permissions: 'mode' },
  fields: {
    ...bodyParts,
    variants: {
      title: 'variants',
      promotion: 'travels',
      about:
        "Alternative contents for hosts with specific metadata. The first matching variant is used, or else the file's default contents.",
      example: "[{ when: { dc: west }, content: 'west' }]",
      form: variantsForm,
      isFreeText: true,
      refersTo: 'parts',
      privilege: 'parts',
    },
    onChange: {
      title: 'action on change',
      promotion: 'travels',
      about:
        "How new contents reach the instances, one at a time. `restart`: the container is recreated. `reload`: the file is updated in the running container, which is then notified as set in the service's `reload`. `none`: the file is updated without notification.",
      example: 'reload',
      form: oneOf(['restart', 'reload', 'none']),
      default: 'restart',
      refersTo: 'none',
      privilege: 'none',
    },
    mode: {
      title: 'mode',
      promotion: 'travels',
      about: "The file's permissions.",
      example: '0600',
      form: mode,
      default: '0644',
      refersTo: 'none',
      privilege: 'none',
    },
    owner: {
      title: 'owner',
      promotion: 'travels',
      about:
        "The file's owner and optional group. Names other than root are resolved on the host and cannot be used for containers.",
      example: "'1000:1000'",
      form: checkedText(ownerTypeName, ownerError),
      default: 'root',
      refersTo: 'none',
      privilege: 'none',
    },
    drift: {
      title: 'drift policy',
      promotion: 'travels',
      about:
        'How manual changes to the file are handled. `restore`: they are reverted and reported. `keep`: they are kept until the file gets new contents, and containers may write to the file.',
      example: 'keep',
      form: oneOf(['restore', 'keep']),
      default: 'restore',
      refersTo: 'none',
      privilege: 'none',
    },
    path: {
      title: 'path on hosts',
      promotion: 'travels',
      about:
        'The path of the file on the hosts of `role`. If omitted, the file is only available in containers.',
      example: '/etc/motd.d/shop',
      form: checkedText('an absolute path', hostPathError),
      change: 'nothing',
      refersTo: named('host path'),
      privilege: systemFileGrants,
    },
    role: {
      title: 'role',
      promotion: 'travels',
      about: 'The role whose hosts get the file at `path`.',
      example: 'web',
      form: nameOf('role'),
      change: 'nothing',
      refersTo: named('role'),
      privilege: 'none',
    },
  },
  check: (_said, file) => {
    const { fields } = file;
    const [first] = fields.values();
    if (first !== undefined) checkBody(file, first.at, false);
    if (!fields.has('role')) file.report('path', 'requires role');
    if (!fields.has('path')) file.report('role', 'requires path');
  },
  judge: (file, leaves) => {
    if (bodiesIn(file) > 1) leaves.refuse('it has both template and content');
    if (bodiesIn(file) === 0 && file.variants === undefined)
      leaves.refuse('it has neither template nor content');
    if ((file.path === undefined) !== (file.role === undefined))
      leaves.refuse('/path and /role must be set together');
  },
};
