/** Guesses which variables hold secrets. Keep the imports light, because the web UI's forms also load it. */
import { replaceTokens } from './tokens.ts';

/** Words that indicate a secret, unless a later word names one of its properties. They may end a longer word, as in PGPASSWORD. */
const strongWord =
  /(password|passwd|passphrase|(?<!by|com|proxy)pass|pwd|secret|token|credential|(api|access|secret|private|auth|master)key)$|^(passwords|secrets|credentials)$/;
/** Words that indicate a secret only at the end of a name: APP_KEY is one, but KEY_FORMAT is not. */
const finalWord = /^(keys?|salt|pepper|pw|psk|dsn|jwt|auth|cookie)$/;
/** Words that may follow a secret's name without changing its meaning, as in SECRET_KEY_BASE. */
const encodingWord = /^(\d+|base|base64|b64|hex|hash|value)$/;
const propertyWord = new RegExp(
  `^(${[
    'file|files|filename|path|dir|directory|folder|location|url|uri|endpoint|host|hostname|port|domain|address',
    'name|user|username|login|email|id|arn|issuer|audience|scope|scopes|header|prefix|field|attribute|claim|label|hint',
    'length|len|size|min|max|minimum|maximum|limit|count|rounds|cost|iterations|attempts|strength|complexity|policy|regex|pattern',
    'ttl|timeout|lifetime|lifespan|expiry|expiration|expire|expires|age|duration|interval|validity|seconds|minutes|hours|days',
    'enable|enabled|disable|disabled|required|allowed|reset|type|mode|method|format|algorithm|alg|scheme|encoding',
    'provider|backend|driver|engine|manager|store|storage|source|strategy|version',
  ].join('|')})$`,
);
const harmlessName =
  /^(old)?pwd$|(proxy|fastcgi|uwsgi)_pass$|(public|publishable|pub|site|cache|sort|primary|foreign|partition|routing)_keys?$/;
const harmlessValue =
  /^(|true|false|yes|no|on|off|none|null|enabled?|disabled?|auto|required|optional|basic|\d|\d{1,6}(ms|[smhd]))$/i;
const filePath =
  /^(file:\/\/|\.{1,2}\/|\/(run|etc|var|opt|srv|usr|mnt|home|root|app|data|config|certs?|ssl|secrets?|keys?)\/)[\w./-]+$/;

/** Whether a name such as DB_PASSWORD or apiKey suggests a secret. PASSWORD_MIN_LENGTH and DB_PASSWORD_FILE do not. */
export function isSecretName(name: string): boolean {
  const words = name
    .replaceAll(/(?<=[a-z])(?=[A-Z])/g, '_')
    .toLowerCase()
    .split(/[^a-z\d]+/)
    .filter((word) => word !== '');
  const stems = words
    .filter((word) => !encodingWord.test(word))
    .map((word) => word.replace(/\d{1,3}$/, ''));
  if (harmlessName.test(stems.join('_'))) return false;
  if (finalWord.test(stems.at(-1) ?? '')) return true;
  const at = stems.findLastIndex((word) => strongWord.test(word));
  return at >= 0 && !stems.slice(at + 1).some((word) => propertyWord.test(word));
}

/** Whether a value cannot be a secret: it is empty, a switch, a duration, the path of a file or a reference. */
export function isHarmlessValue(value: string): boolean {
  return (
    harmlessValue.test(value) || filePath.test(value) || /^\{\{secret\.[\w.:-]+\}\}$/.test(value)
  );
}

/** The password in `scheme://user:password@host`, in `password=…` and in `--password=…`. */
const password =
  /(:\/\/[^\s:/,]{0,256}:)(?!\d{1,5}[/,?;'])([^\s"]{1,512}?)(?=@[^\s@/,]{0,256}(?:[/,\s]|$))|((?<![a-z])(?:password|passwd)=)([^\s;&'"]{1,512})/gi;
/** A variable or command that a shell in the container expands, or a template of the application. */
const expandedLater = /^(\$[A-Za-z_]\w*$|\$\{\w+(\}$|:?[-?])|\$\(|`|\{\{|%\w+%$|%s$)/;

/** A password hash in the format of crypt(3) or htpasswd, such as `$2a$12$…`. */
const passwordHash =
  /\$(?:[1567y]|2[abxy]?|gy|apr1|argon2(?:id|i|d)|scrypt|pbkdf2[a-z\d-]{0,10})\$(?:[\w=,./+-]{1,128}\$){1,3}[A-Za-z\d./+=]{16,256}/g;

/** A string in JSON that is named as a credential. */
const jsonCredential =
  /("[\w-]{0,40}(?:(?:private|secret|api|access)[_-]?key|secret|password|passphrase|token)"\s{0,8}:\s{0,8}")((?:[^"\\]|\\.){1,16384})(?=")/gi;
/** The private members of a JSON Web Key. */
const webKeyMember = /("(?:[dpqk]|d[pq]|qi)"\s{0,8}:\s{0,8}")([\w-]{22,4096})(?=")/g;

function replaceInJson(text: string, replace: (password: string) => string): string {
  // U+E000 starts the marker of a secret that was already found.
  const replaceValue = (whole: string, head: string, value: string): string =>
    expandedLater.test(value) || isHarmlessValue(value) || /\uE000|\{\{/.test(value)
      ? whole
      : head + replace(value);
  const replaced = text.replaceAll(jsonCredential, replaceValue);
  return text.includes('"kty"') ? replaced.replaceAll(webKeyMember, replaceValue) : replaced;
}

/** Replaces password hashes, keys and tokens, and the passwords in URLs, connection strings and JSON. */
export function replacePasswords(text: string, replace: (password: string) => string): string {
  const replaced = text.replaceAll(
    password,
    (whole, ...groups: readonly (string | undefined)[]) => {
      const [head = '', value = ''] = groups[0] === undefined ? groups.slice(2) : groups;
      return expandedLater.test(value) || isHarmlessValue(value) ? whole : head + replace(value);
    },
  );
  const withoutHashes = replaced.replaceAll(passwordHash, (hash) => replace(hash));
  return replaceInJson(replaceTokens(withoutHashes, replace), replace);
}

export function hasPassword(text: string): boolean {
  return replacePasswords(text, () => '') !== text;
}

export function secretPartsOf(name: string, value: string): readonly string[] {
  if (isSecretName(name)) return [value];
  return [...value.matchAll(password)].map((match) => match[2] ?? match[4] ?? '');
}

/** A variable that is a word of its own, as in `Bearer ${key}`. */
const ownWord = /(?<!\S)\$(\{\w+(:?[-?+][^}]{0,256})?\}|[A-Z][A-Z\d_]*)(?!\S)/g;

/** Lists the variables in an entry's value that may be the rest of a password, as in `pa$word` or `pa${ss}word`. */
export function variablesInPasswords(name: string, value: string): ReadonlySet<string> {
  const names = secretPartsOf(name, value).flatMap(
    (part) => part.replaceAll(ownWord, '').match(/(?<=\$\{?)\w+/g) ?? [],
  );
  return new Set(names.filter((one) => !(one.includes('_') && isSecretName(one))));
}

/** Whether a value is unlikely to appear in other text by chance, as the password `postgres` would. */
export function isDistinctive(value: string): boolean {
  return value.length >= 16 || (value.length >= 8 && /[^a-z]/.test(value));
}
