/** Translates the middlewares of a Traefik router. */
import { anyOf, itemsIn, notIn, type Route, type Settings } from './route.ts';

export const boolean = '([01tTfF]|[tT]rue|TRUE|[fF]alse|FALSE)';
export const duration = String.raw`(\d+|(\d+(ms|s|m|h))+)`;

export function isTrue(value: string | undefined): boolean {
  return /^([1tT]|[tT]rue|TRUE)$/.test(value ?? '');
}

/** These change responses or limit load. They do not decide who gets access. */
const harmlessOptions = [
  `compress=(true)?`,
  String.raw`compress\.((ex|in)cludedcontenttypes=.*|minresponsebodybytes=\d+)`,
  String.raw`buffering\.(max|mem)(request|response)bodybytes=\d+`,
  String.raw`ratelimit\.((average|burst)=\d+|period=${duration})`,
  String.raw`retry\.(attempts=\d+|initialinterval=${duration})`,
  String.raw`headers\.(stsseconds|accesscontrolmaxage)=\d+`,
  String.raw`headers\.(stsincludesubdomains|stspreload|forcestsheader|framedeny|contenttypenosniff|browserxssfilter|addvaryheader|accesscontrolallowcredentials|sslredirect)=${boolean}`,
  String.raw`headers\.(customresponseheaders\.[\w-]+|(customrequestheaders|sslproxyheaders)\.x-forwarded-(proto|port|ssl)|customframeoptionsvalue|contentsecuritypolicy|(referrer|permissions|feature)policy|accesscontrol(allow(headers|methods|originlist)|exposeheaders))=.*`,
];
export const middlewareOptions = [
  ...harmlessOptions,
  String.raw`(chain\.middlewares|ip(allow|white)list\.sourcerange|stripprefix\.prefixes)=.+`,
  String.raw`basicauth\.((users|realm)=.+|removeheader=${boolean})`,
  String.raw`forwardauth\.((address|authresponseheaders(\[\d+\])?)=.+|trustforwardheader=${boolean}|maxresponsebodysize=\d+)`,
  String.raw`redirectscheme\.(scheme=https|port=443|permanent=${boolean})`,
];
const [harmless, known] = [anyOf(...harmlessOptions), anyOf(...middlewareOptions)];
const middlewaresMax = 100;

/** `optionsOf` returns a middleware's options, or none if it has no definition that Traefik would use. */
export function middlewaresOf(
  list: string | undefined,
  optionsOf: (name: string) => Settings,
  path: string,
): Partial<Route> & Pick<Route, 'untranslated'> {
  let found: Partial<Route> = {};
  const [untranslated, leftOut] = [[] as string[], [] as string[]];
  const names = itemsIn(list);
  for (const [index, name] of names.entries()) {
    const options = optionsOf(name.replace(/@(docker|swarm)$/, ''));
    const kinds = new Set([...options.keys()].map((key) => key.split('.')[0]));
    const isKnown = kinds.size === 1 && notIn(known, options).length === 0;
    const fields = isKnown ? fieldsOf(options, path) : null;
    // A site authenticates before it strips the prefix, so the authentication service would see another path.
    const isLate = fields?.forwardAuth !== undefined && found.isPrefixStripped === true;
    if (isKnown && kinds.has('chain') && names.length < middlewaresMax)
      names.splice(index + 1, 0, ...itemsIn(options.get('chain.middlewares')));
    else if (fields !== null && !isLate && Object.keys(fields).every((key) => !(key in found)))
      found = { ...found, ...fields };
    else untranslated.push(`middleware ${name}`);
    if (isKnown && notIn(harmless, options).length === 0) leftOut.push(`middleware ${name}`);
  }
  return { ...found, untranslated, harmless: leftOut };
}

function fieldsOf(options: Settings, path: string): Partial<Route> | null {
  const ranges = options.get('ipallowlist.sourcerange') ?? options.get('ipwhitelist.sourcerange');
  const [users, forwardAuth] = [options.get('basicauth.users'), options.get('forwardauth.address')];
  if (ranges) return { allow: itemsIn(ranges) };
  if (users)
    return {
      basicAuth: itemsIn(users),
      keepAuthorization: !isTrue(options.get('basicauth.removeheader')),
    };
  if (forwardAuth) {
    const lists = [...options].filter(([key]) => key.startsWith('forwardauth.authresponseheaders'));
    return { forwardAuth, authHeaders: lists.flatMap(([, value]) => itemsIn(value)) };
  }
  const prefixes = itemsIn(options.get('stripprefix.prefixes'));
  const first = prefixes.find((one) => path.startsWith(one) || one.startsWith(path));
  if (path.length > 1 && (first === path || `${first}/` === path))
    return { isPrefixStripped: true };
  return options.has('redirectscheme.scheme') ? { isRedirect: true } : null;
}
