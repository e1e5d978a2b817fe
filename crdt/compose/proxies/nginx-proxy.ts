/** Reads the variables and labels of a container behind nginx-proxy. */
import type { ProxyFacts } from './proxy-facts.ts';
import { anyOf, itemsIn, notIn, type Route, type Target } from './route.ts';

/** The variables and labels that nginx-proxy and its ACME companion route by. The others belong to the application. */
export const nginxProxyNames =
  /^(VIRTUAL_(?!ENV)|EXTERNAL_HTTPS?_PORT$|NETWORK_ACCESS$|HTTPS_METHOD$|ACME_CHALLENGE$|com\.github\.nginx-proxy\.)/;
const known = anyOf(
  '[^=]+=',
  'VIRTUAL_(HOST|PATH)=.*',
  String.raw`VIRTUAL_PORT=\d+`,
  'VIRTUAL_PROTO=(https?|grpcs?)',
  'VIRTUAL_DEST=/',
  'NETWORK_ACCESS=external',
  'HTTPS_METHOD=(redirect|noredirect|nohttps?)',
  'ACME_CHALLENGE=HTTP-01',
  String.raw`com[\w.-]+\.(http[23]\.enable|keepalive|loadbalance|non-get-redirect)=.*`,
);
const protocols: Readonly<Record<string, string>> = { https: 'https', grpc: 'h2c', grpcs: 'https' };

export function nginxProxyRoutes({ name, env, labels }: Target, facts: ProxyFacts): Route[] {
  const isSet = (variable: string): boolean => (env.get(variable) ?? '') !== '';
  const id = `VIRTUAL_HOST of ${name}`;
  if (isSet('VIRTUAL_HOST_MULTIPORTS'))
    return [
      {
        id,
        site: 'VIRTUAL_HOST_MULTIPORTS',
        priority: Infinity,
        isPlainHttp: false,
        untranslated: [],
      },
    ];
  const untranslated = notIn(
    known,
    [...env, ...labels].filter(([key]) => nginxProxyNames.test(key)),
  );
  const path = env.get('VIRTUAL_PATH') ?? '';
  return itemsIn(env.get('VIRTUAL_HOST')).map((host) => {
    const hasCertificate =
      ['LETSENCRYPT_HOST', 'ACME_HOST', 'CERT_NAME'].some(isSet) ||
      [host, host.replace(/^[^.]+\.(?=.+\.)/, ''), 'default'].some((file) =>
        facts.certificates?.includes(file),
      );
    const isPlainByChoice = env.get('HTTPS_METHOD') === 'nohttps';
    // nginx tries exact names, wildcards and expressions in that order, and prefers an expression to a path prefix.
    const rank = host.startsWith('~') ? 0 : host.includes('*') ? 1 : 2;
    const isPrefix = /^(\/[\w.~/-]*)?$/.test(path);
    return {
      id,
      site: isPrefix ? host + path : `${host} ${path}`,
      domains: rank === 2 ? [host.toLowerCase()] : undefined,
      priority: rank * 1_000 + (isPrefix ? Math.max(1, path.length) : 999),
      port: env.get('VIRTUAL_PORT') || undefined,
      isPlainHttp: isPlainByChoice || !hasCertificate,
      protocol: protocols[env.get('VIRTUAL_PROTO') ?? ''],
      isPrefixStripped: env.get('VIRTUAL_DEST') === '/',
      assumption:
        hasCertificate || isPlainByChoice || facts.certificates !== undefined
          ? undefined
          : `without a certificate variable, so it is served over plain HTTP; if nginx-proxy has ${host}.crt, list that name in \`x-trellis.proxy.certificates\``,
      untranslated,
    };
  });
}
