/**
 * Recognizes credentials by their format. Matching takes linear time: a pattern either starts at a word boundary or
 * consumes the text that it has scanned.
 */

/** The prefixes that providers give their tokens. Public identifiers, such as Stripe's `pk_live_`, are not listed. */
const prefixes = [
  'gh[pousr]_|github_pat_|gl(?:pat|dt|rt|ptt|cbt|oas|agent|sa|c)[-_]', // GitHub, GitLab, Grafana
  '[sr]k_(?:live|test)_|whsec_|shp(?:at|ca|pa|ss)_|sq0(?:atp|csp)-', // Stripe, Shopify, Square
  'xox[abeprs]-|xapp-\\d-|xkeysib-|SG\\.[\\w-]{22}\\.', // Slack, Brevo, SendGrid
  'sk-(?:proj|svcacct|admin|ant|or)-|AIza|GOCSPX-|ya29\\.', // OpenAI, Anthropic, OpenRouter, Google
  'dckr_pat_|pypi-AgE|do[opr]_v1_|hv[sb]\\.|tskey-|sntry[su]_|AGE-SECRET-KEY-',
].join('|');

const formats = [
  // Unlike a host or file name that starts with the same letters, a token has a long run of letters and digits.
  `(?:${prefixes})(?=[\\w-]{0,64}[A-Za-z\\d]{12}|[\\w-]{0,20}[A-Z])[\\w-]{20,}(?:\\.[\\w-]+)*`,
  '(?:sk-|hf_|npm_|gsk_|r8_)[A-Za-z\\d]{32,}',
  '(?:AKIA|ASIA)[A-Z\\d]{16}\\b', // AWS
  'eyJ[\\w-]{8,}\\.[\\w-]{8,}\\.[\\w-]{16,}', // A signed JSON Web Token
  '(?:bot)?\\d{8,10}:AA[\\w-]{32,}', // Telegram
  // A PEM private key or JSON with one, in base64, in each of the three alignments of 'PRIVATE KEY'.
  '(?:LS0tLS1CRUdJTi\\w{0,24}|e(?:yJ|w[o0])\\w{0,2048}?)(?:UFJJVkFURSBLRV|BSSVZBVEUgS0VZ|QUklWQVRFIEtFW)[\\w+/=]+',
].join('|');

/** The first group of each pattern is the text before the credential. */
const patterns: readonly RegExp[] = [
  /()-----BEGIN [A-Z\d ]{0,16}PRIVATE KEY(?: BLOCK)?-----(?=.{0,256}?[A-Za-z\d+/]{40}|(?:\\{1,4}[rn]|[\r\n]){1,2}[A-Za-z\d+/]{16})(?:(?!-----)[^\uE000])+(?:-----END [A-Z\d ]{1,40}-----)?/gs,
  new RegExp(`(^|[^\\w-])(?:${formats})`, 'g'),
  // The path of a webhook URL.
  /((?:hooks\.slack\.com\/\w{1,16}|discord(?:app)?\.com\/api(?:\/v\d\d?)?\/webhooks|webhook\.office\.com|hc-ping\.com)\/)[\w@/-]{20,}/g,
  // A key in place of a URL's user, as in a Sentry DSN.
  /(:\/\/)(?:[\da-f]{32,}|(?=[\w-]{0,32}[A-Z])(?=[\w-]{0,32}\d)[\w-]{32,})(?=@)/g,
  // A parameter of a URL or connection string.
  /([?&;][\w-]{0,24}(?:token|secret|(?:api|access|account|auth)[_-]?key)=)[\w%.~+/=-]{8,}/gi,
  /([?&](?:key|auth|sig|(?:x-amz-)?signature)=|\bBearer |\bAuthorization: Basic )[\w%.~+/=-]{20,}/gi,
];

export function replaceTokens(text: string, replace: (token: string) => string): string {
  const replaceMatch = (whole: string, head: string): string =>
    head + replace(whole.slice(head.length));
  return patterns.reduce((now, pattern) => now.replaceAll(pattern, replaceMatch), text);
}

export function hasToken(text: string): boolean {
  return replaceTokens(text, () => '') !== text;
}
