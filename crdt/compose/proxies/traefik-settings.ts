/** Reads Traefik's static configuration as settings with dotted names, such as `entrypoints.web.address`. */
import { anyOf, notIn, type Settings } from './route.ts';

const entryPoint = String.raw`entrypoints\.[\w-]+\.`;
/** The settings that do not affect which requests reach a container, and those that `trellis adopt` evaluates. */
const known = anyOf(
  String.raw`(log|accesslog|api|tracing|global|pilot|certificatesresolvers|experimental\.(local)?plugins)(\..*)?=.*`,
  String.raw`(ping|metrics)(?!.*entrypoint=)(\..*)?=.*`,
  String.raw`(ping|metrics\.prometheus)\.entrypoint=(traefik|metrics|ping)`,
  String.raw`serverstransport\.(insecureskipverify|maxidleconnsperhost|forwardingtimeouts\.\w+)=.*`,
  String.raw`core\.defaultrulesyntax=v[23]`,
  String.raw`providers\.(providersthrottleduration|file\.(filename|directory|watch))=.*`,
  String.raw`providers\.docker(\.(endpoint|watch|network|exposedbydefault|defaultrule|allowemptyservices|httpclienttimeout))?=.*`,
  String.raw`providers\.docker\.swarmmode=false`,
  String.raw`${entryPoint}(address|asdefault|(http[23]|transport|forwardedheaders|observability)(\..*)?)=.*`,
  String.raw`${entryPoint}http\.tls(\.certresolver|\.domains.*)?=.*`,
  String.raw`${entryPoint}http\.redirections\.entrypoint\.((to|permanent)=.*|scheme=https)`,
  String.raw`${entryPoint}http\.encodedcharacters\.\w+=true`,
);

export function unknownSettings(settings: Settings): string[] {
  return notIn(known, inLowercase(settings));
}

export function inLowercase(settings: Settings): Settings {
  return new Map([...settings].map(([key, value]) => [key.toLowerCase(), value]));
}

/** Reads `--name=value`, `--name value` and `--name`. */
export function flagSettings(words: readonly string[]): Settings {
  return new Map(
    words.flatMap((word, at) => {
      const [, name, value] = /^--?([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
      const next = words[at + 1]?.startsWith('-') === false ? words[at + 1]! : 'true';
      return name === undefined ? [] : [[name, value ?? next] as const];
    }),
  );
}

export function variableSettings(env: Settings): Settings {
  return new Map(
    [...env].flatMap(([name, value]) =>
      name.startsWith('TRAEFIK_')
        ? [[name.slice(8).toLowerCase().replaceAll('_', '.'), value] as const]
        : [],
    ),
  );
}
