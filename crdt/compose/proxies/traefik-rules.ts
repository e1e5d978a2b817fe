/** Parses the rules of Traefik's routers. */
import type { Route } from './route.ts';

interface Matcher {
  readonly name: string;
  readonly values: readonly string[];
}

/** A rule matches if all matchers of one alternative do. */
type Alternatives = readonly (readonly Matcher[])[];

const unknown: Matcher = { name: '', values: [] };
const ruleCharsMax = 2_000;
const alternativesMax = 200;
const quoted = /`[^`]*`|"[^"\\]*"/g;
const token = new RegExp(
  String.raw`\w+\((?:\s*(?:${quoted.source})\s*(?:,|(?=\))))+\)|&&|\|\||\S`,
  'g',
);

/** Converts a rule of `Host` and `PathPrefix` matchers to sites. In `v3` syntax, a matcher has only one value. */
export function sitesOf(
  rule: string,
  syntax: string | undefined,
): Pick<Route, 'site' | 'domains'>[] {
  const alternatives = rule.length > ruleCharsMax ? null : parse(rule, syntax);
  const site = `rule ${JSON.stringify(rule.slice(0, 200))}`;
  if (alternatives === null) return [{ site }];
  return alternatives.flatMap((matchers) => {
    const [hosts, paths] = [/^Host(SNI)?$/, /^PathPrefix$/].map((name) =>
      matchers.filter((one) => name.test(one.name)).map(({ values }) => values[0]!),
    );
    const [host = '', path = ''] = [hosts![0], paths![0]];
    if (!/^[\w.-]+$/.test(host)) return { site };
    const isSimple =
      matchers.length === (paths!.length > 0 ? 2 : 1) &&
      matchers.some(({ name }) => name === 'Host') &&
      paths!.every((one) => /^\/[\w.~/-]*$/.test(one));
    return isSimple
      ? { site: host + path }
      : { site, domains: [host.toLowerCase().replace(/\.$/, '')] };
  });
}

/** Returns null for a rule that is not well formed. */
function parse(rule: string, syntax: string | undefined): Alternatives | null {
  const tokens = [...(rule.match(token) ?? [])];
  let isValid = true;
  const takes = (text: string): boolean => tokens[0] === text && tokens.shift() !== undefined;
  const bounded = (all: Alternatives): Alternatives => {
    isValid &&= all.length <= alternativesMax;
    return all.slice(0, alternativesMax);
  };
  const single = (): Alternatives => {
    if (takes('!')) {
      single();
      return [[unknown]];
    }
    if (takes('(')) {
      const inner = either();
      isValid &&= takes(')');
      return inner;
    }
    const [, name = '', list = ''] = /^(\w+)\((.*)\)$/s.exec(tokens.shift() ?? '') ?? [];
    const values = (list.match(quoted) ?? []).map((text) => text.slice(1, -1));
    const isList = name === 'Host' || name === 'PathPrefix' || name === 'HostSNI';
    isValid &&= name !== '';
    const fault = values.length > 1 && syntax === 'v3' ? [unknown] : [];
    return isList
      ? values.map((value) => [{ name, values: [value] }, ...fault])
      : [[{ name, values }]];
  };
  const both = (): Alternatives => {
    let all = single();
    while (takes('&&')) {
      const next = single();
      all = bounded(all.flatMap((left) => next.map((right) => [...left, ...right])));
    }
    return all;
  };
  const either = (): Alternatives => {
    let all = both();
    while (takes('||')) all = bounded([...all, ...both()]);
    return all;
  };
  const all = either();
  return isValid && tokens.length === 0 ? all : null;
}
