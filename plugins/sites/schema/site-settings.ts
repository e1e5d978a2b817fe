/**
 * Defines an environment's site settings: how each is parsed from the command line, and how they are validated when
 * read from the replicated configuration.
 */
import { isNetwork, networkHint, readNetwork } from '../../../crdt/addresses/networks.ts';
import { pointerOf, segmentsOf, type LeafValue } from '../../../crdt/document/leaves.ts';
import { parseDuration } from '../../../crdt/durations.ts';
import { labelPattern } from '../../../crdt/file/field-reader.ts';
import type { SiteSettings } from './site.ts';
import { settingPointer } from '../../../crdt/plugin-schema.ts';

export const letsEncrypt = 'https://acme-v02.api.letsencrypt.org/directory';
const directories: Readonly<Record<string, string>> = {
  letsencrypt: letsEncrypt,
  staging: 'https://acme-staging-v02.api.letsencrypt.org/directory',
};

const trustedMax = 200;
const ttlSecondsMax = 86_400;
const secretPattern = /^\w[\w.:-]*$/;
export const programPathPattern = /^(\/[\w.+@-]+){1,32}$/;
export const fingerprintPattern = /^[0-9a-f]{64}$/;

interface Setting {
  readonly field: keyof SiteSettings;
  /** A description of the valid values that completes the error message 'KEY must be …'. */
  readonly words: string;
  /** Parses command-line arguments into a value, or returns null if they are invalid. */
  read(words: readonly string[]): LeafValue;
  isGood(value: LeafValue): boolean;
}

function text(field: Setting['field'], pattern: RegExp, words: string): Setting {
  const isGood = (value: unknown): boolean =>
    typeof value === 'string' && value.length <= 500 && pattern.test(value);
  const read = ([word = '', ...more]: readonly string[]): LeafValue =>
    more.length === 0 && isGood(word) ? word : null;
  return { field, words, isGood, read };
}

const directory = text(
  'acmeDirectory',
  /^https:\/\/[\w.:[\]-]+(\/[\w./~%+=-]*)?$/,
  'letsencrypt, staging, or a URL such as https://ca.example.com/acme/directory',
);

/** The site settings, by their key in `trellis env set`. */
export const siteSettings = {
  'acme.email': text('acmeEmail', /^[\w.+%'-]+@[a-z\d.-]+$/i, 'an email address'),
  'acme.directory': {
    ...directory,
    read: (words) =>
      directory.read(
        words.map((word) => (Object.hasOwn(directories, word) ? directories[word]! : word)),
      ),
  },
  'acme.profile': text('acmeProfile', /^[\w-]{1,64}$/, 'a profile such as tlsserver'),
  'acme.dnsHook': text(
    'acmeDnsHook',
    programPathPattern,
    'the absolute path of a program, without arguments',
  ),
  'acme.dnsSecret': text('acmeDnsSecret', secretPattern, 'the name of a secret'),
  'dns.records': text('dnsRecords', /^on$/, 'on'),
  'dns.secret': text('dnsSecret', secretPattern, 'the name of a secret'),
  'dns.ttl': {
    field: 'dnsTtl',
    words: 'a number of seconds or a duration, from 1s to 1d',
    read: (words) => {
      const seconds = (parseDuration(words.join(' ').replace(/^\d+$/, '$&s')) ?? 0) / 1_000;
      return isTtl(seconds) ? seconds : null;
    },
    isGood: isTtl,
  },
  'lb.trust': {
    field: 'trust',
    words: `at most ${trustedMax} entries, each ${networkHint}`,
    read: (words) => {
      const typed = words.flatMap((word) => word.split(',')).filter((word) => word !== '');
      const networks = [...new Set(typed.map(readNetwork))];
      return areNetworks(networks) ? networks : null;
    },
    isGood: areNetworks,
  },
} satisfies Readonly<Record<string, Setting>>;

export type SiteSettingKey = keyof typeof siteSettings;
export const siteSettingKeys = Object.keys(siteSettings) as readonly SiteSettingKey[];

function isTtl(value: LeafValue): boolean {
  return Number.isInteger(value) && Number(value) >= 1 && Number(value) <= ttlSecondsMax;
}

function areNetworks(value: LeafValue): boolean {
  return (
    Array.isArray(value) && value.length > 0 && value.length <= trustedMax && value.every(isNetwork)
  );
}

export function adoptedPointer(host: string): string {
  return pointerOf('lb', 'adopted', host);
}

export function certificatePointer(name: string): string {
  return pointerOf('certificates', name);
}

/** Reads the site settings, ignoring invalid values. Returns undefined if none are set. */
export function readSiteSettings(leaves: ReadonlyMap<string, LeafValue>): SiteSettings | undefined {
  const found: Record<string, unknown> = {};
  for (const key of siteSettingKeys) {
    const value = leaves.get(settingPointer(key)) ?? null;
    if (siteSettings[key].isGood(value)) found[siteSettings[key].field] = value;
  }
  const add = (field: keyof SiteSettings, name: string, value: string): void => {
    found[field] = { ...(found[field] as object | undefined), [name]: value };
  };
  for (const [pointer, value] of leaves) {
    if (typeof value !== 'string') continue;
    const name = segmentsOf(pointer).at(-1) ?? '';
    if (!labelPattern.test(name)) continue;
    if (pointer === adoptedPointer(name) && programPathPattern.test(value))
      add('adopted', name, value);
    if (pointer === certificatePointer(name) && fingerprintPattern.test(value))
      add('certificates', name, value);
  }
  return Object.keys(found).length === 0 ? undefined : found;
}
