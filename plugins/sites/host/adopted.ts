/**
 * Merges the Trellis rules into an administrator's haproxy configuration. HTTP frontends on ports 80 and 443 get the
 * Trellis rules before their own, and the Trellis certificates in addition to theirs. All other lines are unchanged. No
 * side effects.
 */
import { files } from './labels.ts';

export interface Adopted {
  readonly text: string;
  /** Which of ports 80 and 443 are served by one of the administrator's frontends, with the Trellis rules inserted. */
  readonly ports: ReadonlySet<number>;
  /** The subset of `ports` that has no IPv6 listener. */
  readonly withoutIpv6: readonly number[];
  /** The lines that were inserted into each section, for display to users. */
  readonly insertions: readonly { readonly section: string; readonly lines: readonly string[] }[];
  /** Why this configuration cannot serve sites, or null if it can. */
  readonly refusal: string | null;
}

interface Section {
  readonly kind: string;
  readonly name: string;
  /** The name of the defaults section that this section inherits from. */
  readonly from: string | null;
  /** The section's lines, including its heading. */
  readonly lines: string[];
}

const sectionWords = new Set([
  'acme',
  'backend',
  'cache',
  'crt-store',
  'defaults',
  'fcgi-app',
  'frontend',
  'global',
  'http-errors',
  'listen',
  'log-forward',
  'log-profile',
  'mailers',
  'peers',
  'program',
  'resolvers',
  'ring',
  'traces',
  'userlist',
]);
const webPorts = [80, 443];

export function withTrellisRules(text: string, rules: readonly string[]): Adopted {
  const ports = new Set<number>();
  const insertions: { section: string; lines: readonly string[] }[] = [];
  const defaults = new Map<string | null, string>();
  let refusal: string | null = null;
  const lines = sectionsOf(text).flatMap((section) => {
    const title = `${section.kind} ${section.name}`;
    const declared = section.lines.map(splitWords).findLast(([word]) => word === 'mode')?.[1];
    const inherited =
      section.kind === 'defaults' && section.from === null ? undefined : defaults.get(section.from);
    const mode = declared ?? inherited ?? 'tcp';
    if (section.kind === 'defaults') defaults.set(null, mode).set(section.name, mode);
    const isFrontend = section.kind === 'frontend' || section.kind === 'listen';
    const own = isFrontend ? section.lines.flatMap((line) => webPortsOf(line)) : [];
    if (own.length === 0) return section.lines;
    for (const port of own) ports.add(port);
    if (mode !== 'http') {
      refusal ??= `${title} forwards port ${own[0]} as plain TCP, so requests cannot be routed by site`;
      return section.lines;
    }
    const changed = section.lines.map(withTrellisCertificates);
    const binds = changed
      .filter((line, at) => line !== section.lines[at])
      .map((line) => line.trim());
    insertions.push({ section: title, lines: [...rules, ...binds] });
    return withRules(changed, rules);
  });
  const ipv6 = lines.flatMap((line) => webPortsOf(line, (place) => /^ipv6@|:.*:/.test(place)));
  const withoutIpv6 = [...ports].filter((port) => !ipv6.includes(port));
  return { text: lines.join('\n'), ports, withoutIpv6, insertions, refusal };
}

/**
 * Inserts rules in the order in which haproxy evaluates them. Request rules always run before backend selection, and
 * haproxy warns if they are written after it.
 */
function withRules(lines: readonly string[], rules: readonly string[]): readonly string[] {
  const isChoice = (line: string): boolean => splitWords(line)[0] === 'use_backend';
  const first = (...keywords: string[]): number => {
    const at = lines.findIndex((line) => keywords.includes(splitWords(line)[0] ?? ''));
    return at < 0 ? lines.length : at;
  };
  const choiceAt = first('use_backend');
  const rulesAt = first('http-request', 'redirect', 'use_backend');
  const ours = rules.map((rule) => `    ${rule}`);
  return [
    ...lines.slice(0, rulesAt),
    ...ours.filter((line) => !isChoice(line)),
    ...lines.slice(rulesAt, choiceAt),
    ...ours.filter(isChoice),
    ...lines.slice(choiceAt),
  ];
}

function withTrellisCertificates(line: string): string {
  if (webPortsOf(line).length === 0 || !splitWords(line).includes('ssl')) return line;
  return `${withoutComment(line).trimEnd()} crt-list ${files.certificates}`;
}

function sectionsOf(text: string): readonly Section[] {
  const sections: Section[] = [{ kind: '', name: '', from: null, lines: [] }];
  for (const line of text
    .replace(/^\uFEFF/, '')
    .trimEnd()
    .split(/\r?\n/)) {
    const [kind = '', ...more] = splitWords(line);
    const from = more.includes('from') ? (more[more.indexOf('from') + 1] ?? null) : null;
    if (sectionWords.has(kind)) sections.push({ kind, name: more[0] ?? '', from, lines: [line] });
    else sections.at(-1)?.lines.push(line);
  }
  return sections;
}

/**
 * Returns the web ports in a line such as `bind *:80,:::443`. Loopback binds are ignored, because clients cannot reach
 * them.
 */
function webPortsOf(line: string, isMeant = (_place: string): boolean => true): readonly number[] {
  const [word, places = ''] = splitWords(line);
  if (word !== 'bind') return [];
  return places
    .split(',')
    .filter(isMeant)
    .flatMap((place) => {
      if (/^(quic|127\.|localhost:|::1:|\[::1\])/.test(place)) return [];
      const [, from, to = from] = /:(\d+)(?:-(\d+))?["']?$/.exec(place) ?? [];
      return webPorts.filter((port) => Number(from) <= port && port <= Number(to));
    });
}

export function splitWords(line: string): readonly string[] {
  return withoutComment(line).trim().split(/\s+/);
}

function withoutComment(line: string): string {
  return /^(?:[^#"'\\]|\\.|"[^"]*"|'[^']*')*/.exec(line)?.[0] ?? line;
}
