/**
 * Converts SSH public keys, as people paste them, to single `authorized_keys` lines. Errors never quote the input,
 * because it may be a private key or a password.
 */
import { readNetwork } from '../../../crdt/addresses/networks.ts';

export interface PublicKey {
  /** The `authorized_keys` options, or ''. */
  readonly options: string;
  readonly type: string;
  /** The key in base64. */
  readonly data: string;
  readonly comment: string;
}

export const keysMax = 32;
const keyTextCharsMax = 65_536;
const keyCharsMax = 3_000;
const commentCharsMax = 200;
const rsaBytesMin = 256;

/** The number of length-prefixed fields in each type of key. */
const fieldCounts: ReadonlyMap<string, number> = new Map([
  ['ssh-ed25519', 2],
  ['ssh-rsa', 3],
  ['ecdsa-sha2-nistp256', 3],
  ['ecdsa-sha2-nistp384', 3],
  ['ecdsa-sha2-nistp521', 3],
  ['sk-ssh-ed25519@openssh.com', 3],
  ['sk-ecdsa-sha2-nistp256@openssh.com', 4],
]);

// sshd ignores a key that has an unknown option, so only known ones are accepted.
const option = String.raw`(?:restrict|verify-required|no-touch-required|(?:no-)?(?:pty|user-rc|(?:agent|port|x11)-forwarding)|(?:command|environment|expiry-time|from|permitlisten|permitopen|tunnel)="(?:[^"\\\n]|\\"|\\(?!")){0,1000}")`;
const keyStart = new RegExp(
  String.raw`^(?:(${option}(?:,${option}){0,15})\s+)?((?:ssh|ecdsa|sk)-[\w@.-]+)\s`,
  'i',
);
const anotherKey = /(?:ssh|ecdsa)-[\w@.-]{1,40} +AAAA/;
const rfc4716 = /-{4} BEGIN SSH2 PUBLIC KEY -{4}([^]{0,8000}?)-{4} END SSH2 PUBLIC KEY -{4}/;

type Parsed = { readonly keys: readonly PublicKey[] } | { readonly fault: string };

/** Parses one or more keys. A fault completes the sentence 'the text …'. Of two copies of a key, the later one is kept. */
export function parseKeys(given: string): Parsed {
  if (/(BEGIN|END) [A-Z\d ]{0,30}PRIVATE KEY|PuTTY-User-Key-File|b3BlbnNzaC1rZXktdjE/.test(given))
    return {
      fault:
        'contains a private key, which must stay on your own computer: use the .pub file, or print the public key with `ssh-keygen -y -f FILE`',
    };
  if (/BEGIN (RSA )?PUBLIC KEY/.test(given))
    return {
      fault: 'contains a key in PEM format: convert it with `ssh-keygen -i -m PKCS8 -f FILE`',
    };
  if (given.length > keyTextCharsMax)
    return { fault: `is longer than ${keyTextCharsMax} characters` };
  let rest = given
    .replaceAll(/\r\n?/g, '\n')
    .replaceAll(/[\u00ad\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]/g, '')
    .replaceAll(/(?!\n)[\s\p{Cc}\p{Cs}]/gu, ' ')
    .split(rfc4716)
    .map((part, index) => (index % 2 === 0 ? part : fromRfc4716(part)))
    .join('')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
    .join('\n');
  const keys = new Map<string, PublicKey>();
  while (rest !== '') {
    const first = firstKey(rest);
    if (typeof first === 'string') return { fault: first };
    keys.set(first.key.data, first.key);
    rest = first.rest;
  }
  return keys.size > keysMax
    ? { fault: `has more than ${keysMax} keys` }
    : { keys: [...keys.values()] };
}

/** Converts the body of an RFC 4716 key, which PuTTYgen saves, to an OpenSSH line. */
function fromRfc4716(body: string): string {
  const lines = body.replaceAll('\\\n', '').split('\n');
  const comment = lines.map((line) => /^ *Comment: *"?(.*)/i.exec(line)?.[1]).find(Boolean) ?? '';
  const data = lines.filter((line) => !line.includes(':')).join('');
  const type = fieldsIn(data, 1)?.[0] ?? '';
  return `\n${/^[\w@.-]+$/.test(type) ? type : 'ssh-rsa'} ${data} ${comment.trim().replace(/"$/, '')}\n`;
}

function firstKey(text: string): { readonly key: PublicKey; readonly rest: string } | string {
  const [start, options = '', type = ''] = keyStart.exec(text) ?? [];
  if (start === undefined)
    return anotherKey.test(text)
      ? 'has text before a key that is not an authorized_keys option such as from="192.0.2.0/24" or restrict'
      : 'has a line that is not an SSH public key such as `ssh-ed25519 AAAA… anna@laptop`: use the contents of a .pub file';
  if (!sourcesIn(options).every(isValidSource))
    return 'has a from= option with a network that sshd rejects: write the first address of the network, such as 192.0.2.0/24 instead of 192.0.2.1/24';
  const fieldCount = fieldCounts.get(type);
  if (fieldCount === undefined)
    return 'contains a DSA key, a certificate or another unsupported type of key: create a key with `ssh-keygen -t ed25519`';
  const body = text.slice(start.length);
  const fields = fieldsIn(body, fieldCount) ?? [];
  const bytes = decode(body).slice(0, fields.join('').length + 4 * fieldCount);
  // The key's own length fields say where it ends, so it may be wrapped anywhere.
  const digits = Math.ceil((bytes.length * 4) / 3);
  const padding = (4 - (digits % 4)) % 4;
  const written = new RegExp(
    String.raw`^(?:\s*[A-Za-z\d+/]){${digits}}(?:\s*=){0,${padding}}(?=\s|$)`,
  );
  const [encoded] = written.exec(body) ?? [];
  const isWhole = fields[0] === type && (!type.includes('ed25519') || fields[1]?.length === 32);
  if (encoded === undefined || !isWhole)
    return 'contains an incomplete or damaged key: copy the whole .pub file again';
  if (type === 'ssh-rsa' && fields[2]!.length < rsaBytesMin)
    return 'contains an RSA key of less than 2048 bits: create a key with `ssh-keygen -t ed25519`';
  const [line = '', ...others] = body.slice(encoded.length).split('\n');
  if (anotherKey.test(line)) return 'has two keys on one line: put each key on its own line';
  // Mail programs often wrap the line between the key and its comment.
  const isWrapped =
    line === '' && others.length === 1 && /^(?!ssh-|ecdsa-|sk-)[^\s=,]+$/.test(others[0]!);
  const words = (isWrapped ? others.pop()! : line).trim().replaceAll(/ +/g, ' ');
  const comment = Array.from(words).slice(0, commentCharsMax).join('').trim();
  return { key: { options, type, data: btoa(bytes), comment }, rest: others.join('\n') };
}

function sourcesIn(options: string): readonly string[] {
  const all = options.match(new RegExp(option, 'gi')) ?? [];
  return all.flatMap((one) => /^from="(.*)"$/i.exec(one)?.[1]?.split(',') ?? []);
}

/** sshd rejects the whole key if a network has host bits set. An entry without a prefix length may be any pattern. */
function isValidSource(source: string): boolean {
  const [address = '', length] = source.replace(/^!/, '').split('/');
  if (length === undefined) return true;
  const first = readNetwork(`${address}/${length}`)?.split('/')[0];
  return first !== undefined && first === readNetwork(address)?.split('/')[0];
}

/** Decodes the base64 at the start of a text, ignoring white space. Each character of the result is one byte. */
function decode(text: string): string {
  const digits = /^[A-Za-z\d+/\s]*/.exec(text)![0].replaceAll(/\s/g, '').slice(0, keyCharsMax);
  return atob(digits.length % 4 === 1 ? digits.slice(0, -1) : digits);
}

/** Returns the first fields of the key at the start of a text, or null if it is cut short. */
function fieldsIn(text: string, count: number): readonly string[] | null {
  const bytes = decode(text);
  const fields: string[] = [];
  for (let at = 0; fields.length < count;) {
    const length = [0, 1, 2, 3].reduce((sum, i) => sum * 256 + bytes.charCodeAt(at + i), 0);
    at += 4 + length;
    if (!(at <= bytes.length)) return null;
    fields.push(bytes.slice(at - length, at));
  }
  return fields;
}

export function formatKey({ options, type, data, comment }: PublicKey): string {
  return [options, type, data, comment].filter((part) => part !== '').join(' ');
}

/** Parses lines that `formatKey` wrote, and drops any others. */
export function storedKeys(lines: readonly string[]): readonly PublicKey[] {
  return lines.flatMap((line) => {
    const parsed = parseKeys(line);
    return 'keys' in parsed ? parsed.keys.filter((key) => formatKey(key) === line) : [];
  });
}

export function keyLabel({ comment, data }: PublicKey): string {
  return comment === '' ? `…${data.slice(-8)}` : comment;
}
