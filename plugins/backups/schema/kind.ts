/** Declares repositories, which receive backups. */
import { join } from '../../../crdt/file/file-tree.ts';
import { secretNameError } from '../../../crdt/files/secrets.ts';
import type { Kind, Named, ObjectSpec } from '../../../crdt/kinds/field.ts';
import { checkedText, flag } from '../../../crdt/kinds/forms.ts';
import { hostKeyError, locationError, parseLocation } from './location.ts';
import { named } from '../../../crdt/privileges/references.ts';

export interface Repository extends Named {
  /** The location in restic's syntax. */
  readonly url: string;
  readonly passwordSecret: string;
  /** The name of the secret with the S3 credentials or the SSH private key. */
  readonly credentialsSecret?: string;
  readonly hostKey?: string;
  /** Whether the cluster's own backup goes to this repository too. */
  readonly hasCluster: boolean;
}

export interface RepositorySpec extends ObjectSpec, Omit<Repository, keyof Named | 'hasCluster'> {
  readonly hasCluster?: boolean;
}

export const repositoriesMax = 50;

const secretName = checkedText('name of a secret', secretNameError);

/** Returns why the fields of a repository do not fit its location, or null. */
export function combinationError(spec: Partial<RepositorySpec>): string | null {
  const location = parseLocation(spec.url ?? '');
  if ('fault' in location) return null;
  if (spec.hostKey !== undefined && location.kind !== 'sftp')
    return 'only an SFTP repository has a host key';
  if (location.kind === 'directory')
    return spec.credentialsSecret === undefined ? null : 'a directory needs no credentials';
  if (spec.credentialsSecret !== undefined) return null;
  return location.kind === 's3'
    ? 'an S3 repository needs a secret with credentials'
    : 'an SFTP repository needs a secret with a private key as its credentials';
}

export function secretsOf({ passwordSecret, credentialsSecret }: RepositorySpec): string[] {
  return credentialsSecret === undefined ? [passwordSecret] : [passwordSecret, credentialsSecret];
}

/** Every field decides where root sends data, or who can read it there. */
const grant = (what: string) => (value: string) => [{ what, item: value }];

export const repositoryKind: Kind<Repository, RepositorySpec, 'repositories'> = {
  section: 'repositories',
  about: 'restic repositories that receive backups. A storage names one in its `backup` field.',
  countMax: repositoriesMax,
  level: 7,
  otherNames: { password: 'passwordSecret', credentials: 'credentialsSecret', location: 'url' },
  fields: {
    url: {
      title: 'location',
      promotion: 'stays',
      about:
        'The location: `s3:https://HOST/BUCKET/PATH`, `sftp:USER@HOST:/PATH`, `sftp://USER@HOST:PORT//PATH` or an absolute directory.',
      example: 'sftp:backup@backup.example.com:/srv/restic',
      form: checkedText('a restic repository location', locationError),
      isRequired: true,
      change: 'nothing',
      refersTo: 'none',
      privilege: grant('receives data from hosts'),
    },
    passwordSecret: {
      title: 'password',
      promotion: 'stays',
      about: 'The secret with the password that encrypts the repository.',
      example: 'backup-password',
      form: secretName,
      isRequired: true,
      change: 'nothing',
      refersTo: named('secret'),
      privilege: grant('uses secrets'),
    },
    credentialsSecret: {
      title: 'credentials',
      promotion: 'stays',
      about:
        'The secret with the credentials: `AWS_ACCESS_KEY_ID=…` and `AWS_SECRET_ACCESS_KEY=…` lines for S3, or a private key for SFTP.',
      example: 'backup-key',
      form: secretName,
      change: 'nothing',
      refersTo: named('secret'),
      privilege: grant('uses secrets'),
    },
    hostKey: {
      title: 'host key',
      promotion: 'stays',
      about:
        'The public key of the SFTP server. By default, each host trusts the first key that it sees.',
      example: 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g',
      form: checkedText('an SSH public key', hostKeyError),
      change: 'nothing',
      refersTo: 'none',
      privilege: (detail: string) => [{ what: 'trusts an SSH host key', detail }],
    },
    hasCluster: {
      title: 'cluster backup',
      promotion: 'stays',
      inFile: 'cluster',
      about: 'Also stores the daily backup of the configuration, operators and secrets there.',
      example: 'true',
      form: flag,
      default: false,
      change: 'nothing',
      refersTo: 'none',
      privilege: (isOn: boolean) => (isOn ? [{ what: 'receives the cluster backup' }] : []),
    },
  },
  check: (spec, { fields, path, errors }) => {
    const [at, reason] = [fields.get('url')?.at, combinationError(spec)];
    if (at !== undefined && reason !== null)
      errors.add(at, join(path, 'url'), `${path}: ${reason}`);
  },
};
