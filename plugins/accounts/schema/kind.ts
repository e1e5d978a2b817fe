/** Declares accounts, which let people log in to hosts with SSH. */
import { reportInvalid } from '../../../crdt/file/field-reader.ts';
import type { Kind, Named, ObjectSpec } from '../../../crdt/kinds/field.ts';
import { flag, isTexts, nameOf, oneLeaf } from '../../../crdt/kinds/forms.ts';
import type { Grant } from '../../../crdt/privileges/privilege.ts';
import { formatKey, keysMax, parseKeys, storedKeys } from './keys.ts';
import { named } from '../../../crdt/privileges/references.ts';

export interface Account extends Named {
  /** Omitted if the account is on all hosts of the environment. */
  readonly role?: string;
  readonly hasSudo: boolean;
  /** `authorized_keys` lines. */
  readonly keys: readonly string[];
}

export interface AccountSpec extends ObjectSpec, Partial<Omit<Account, keyof Named>> {}

export const accountsMax = 200;

/** Names that match need no escaping in paths, sshd_config or shell commands. */
export const namePattern = /^[a-z_][a-z\d_.-]{0,31}$/;
export const nameRule =
  'must be 1 to 32 lowercase letters, digits, dots, dashes and underscores, and start with a letter or underscore';

export function isOnHost({ role }: AccountSpec, roles: readonly string[]): boolean {
  return role === undefined || roles.includes(role);
}

export function describeHosts({ role }: Pick<AccountSpec, 'role'>): string {
  return role === undefined ? 'all hosts' : `hosts with role ${role}`;
}

function grantOf(account: AccountSpec, what: string, key = ''): Grant {
  const { name, role } = account;
  return { what, item: describeHosts(account), detail: `${name} ${key}`, role };
}

const keys = oneLeaf<readonly string[]>({
  type: `a list of at most ${keysMax} SSH public keys, or the contents of an authorized_keys file`,
  schema: { type: ['array', 'string'], items: { type: 'string' } },
  read: (node, path, errors) => {
    const lines = (node.kind === 'list' ? node.items : [node]).flatMap((item, index) => {
      const parsed = item.kind === 'scalar' ? parseKeys(item.text) : { fault: 'must be a string' };
      if ('keys' in parsed) return parsed.keys.map(formatKey);
      const at = node.kind === 'list' ? `${path}[${index}]` : path;
      return reportInvalid(item, at, errors, parsed.fault) ?? [];
    });
    const all = parseKeys(lines.join('\n'));
    return 'keys' in all ? all.keys.map(formatKey) : reportInvalid(node, path, errors, all.fault);
  },
  isGood: isTexts,
  fault: (lines) =>
    lines.length <= keysMax && storedKeys(lines).length === lines.length
      ? null
      : `must be at most ${keysMax} authorized_keys lines`,
});

export const accountKind: Kind<Account, AccountSpec, 'accounts'> = {
  section: 'accounts',
  about:
    'Users who can log in to hosts with SSH. A missing user is created; an existing one only gets the keys and the sudo rule.',
  countMax: accountsMax,
  level: 7,
  groupsPrivileges: true,
  readName: (name) => (namePattern.test(name) ? { name } : { fault: nameRule }),
  otherNames: { key: 'keys', sshKeys: 'keys', ssh_authorized_keys: 'keys', roles: 'role' },
  fields: {
    role: {
      title: 'hosts',
      promotion: 'stays',
      about: 'Limits the account to the hosts with this role. Defaults to all hosts.',
      example: 'web',
      form: nameOf('role'),
      change: 'nothing',
      refersTo: named('role'),
      // The grants of the other fields name the role.
      privilege: () => [],
    },
    hasSudo: {
      title: 'sudo',
      promotion: 'stays',
      inFile: 'sudo',
      about: 'Lets the user run any command as root, without a password.',
      example: 'true',
      form: flag,
      default: false,
      change: 'nothing',
      refersTo: 'none',
      privilege: (hasSudo: boolean, account: AccountSpec) =>
        hasSudo ? [grantOf(account, 'can use sudo')] : [],
    },
    keys: {
      title: 'keys',
      promotion: 'stays',
      about:
        'The public keys that can log in. A key may start with `authorized_keys` options, such as `from="192.0.2.0/24"`.',
      example:
        "['ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g anna']",
      form: keys,
      default: [],
      change: 'nothing',
      refersTo: 'none',
      // The empty line stands for the user, which is created even without keys.
      privilege: (lines: readonly string[], account: AccountSpec) =>
        ['', ...lines].map((line) => grantOf(account, 'can log in with SSH', line)),
    },
  },
};
