/** Lists what an object uses outside its own project. An operator who is limited to projects needs a grant for each. */
import { placeOfSite } from '../addresses/site-name.ts';
import { imageWithoutTag } from '../containers/image-name.ts';
import { isRegistrySecret } from '../containers/registries.ts';
import { joinedServices } from '../containers/shared-namespaces.ts';
import { pointerOf, type LeafValue } from '../document/leaves.ts';
import { secretsInTexts, valuesIn } from '../file/templates.ts';
import type { ObjectOf } from '../kinds/kinds.ts';
import type { Service, Storage } from '../objects.ts';
import { projectsDir } from '../compose/project-name.ts';
import type { Draft } from './edits.ts';
import { isPublicPath } from './host-paths.ts';
import { parseAuthUrl } from '../addresses/auth-url.ts';

export const projectRightsLevel = 8;

/** The claims that `trellis project grant` can allow. Any other needs an operator who is not limited. */
export const grantKinds = ['domain', 'port', 'network', 'image', 'secret'] as const;

export type Claim = readonly [kind: string, name: string];

export interface ClaimContext {
  readonly project: string;
  /** Whether the name of a service or built image has this project's prefix, and not a longer one of another project. */
  isOwnName(name: string): boolean;
  isOwnService(name: string): boolean;
  isOthersImage(image: string): boolean;
}

export function grantPointer(project: string, [kind, name]: Claim): string {
  return pointerOf('grants', project, kind, name);
}

/** Returns an image's name without its tag, in the one spelling that all of its equivalent forms have in common. */
export function repositoryOf(image: string): string {
  return imageWithoutTag(image).replace(/^((index\.)?docker\.io\/|localhost\/)?(library\/)?/i, '');
}

export function isSecretOf(project: string, name: string): boolean {
  return name.startsWith(`${project}.`) && !isRegistrySecret(name);
}

export function claimsOf(
  { kind, name, fields }: Draft,
  leaves: ReadonlyMap<string, LeafValue>,
  context: ClaimContext,
): readonly Claim[] {
  if (kind === 'service') return serviceClaims({ ...fields, name }, leaves, context);
  if (kind === 'site') return siteClaims({ ...fields, name }, context);
  if (kind === 'secret')
    return each('secret name', isSecretOf(context.project, name) ? [] : [name]);
  if (kind !== 'storage') return [[kind, name]];
  const { path, driver } = fields as Partial<Storage>;
  return [
    ...each('storage', name === context.project ? [] : [name]),
    ...each('host path', path === `${projectsDir}/${context.project}` ? [] : [path]),
    ...each('storage driver', driver === 'iscsi' ? [driver] : []),
  ];
}

function each(kind: string, names: readonly (string | undefined)[]): Claim[] {
  return names.flatMap((name) => (name === undefined ? [] : [[kind, name] as const]));
}

function serviceClaims(
  service: Partial<Service> & Pick<Service, 'name'>,
  leaves: ReadonlyMap<string, LeafValue>,
  context: ClaimContext,
): readonly Claim[] {
  const { project } = context;
  const { name, follows, image, imageVersion } = service;
  const valuesAt = (pattern: RegExp): string[] =>
    [...leaves].flatMap(([at, value]) => (pattern.test(at) ? [value].flat().map(String) : []));
  const texts = valuesAt(/^\/(env|command|health|update)\b/);
  const secrets = [...secretsInTexts(texts), ...(service.secrets ?? []).map((one) => one.secret)];
  const paths = Object.values(service.hostPaths ?? {}).filter((text) => {
    const [path = '', options = ''] = text.split(':');
    return options !== 'ro' || !isPublicPath(path);
  });
  const images = [image ?? [], imageVersion ?? []].flat();
  const claimed = {
    'service name': context.isOwnName(name) ? [] : [name],
    'host path': paths,
    storage: follows === project ? [] : [follows],
    port: valuesAt(/^\/ports\/[^/]+\/host$/),
    network: [
      ...Object.keys(service.networks ?? {}).filter((one) => !one.startsWith(`${project}.`)),
      // The host would route the subnet to the containers, even if it is that of its own network.
      ...Object.values(service.subnets ?? {}),
    ],
    secret: secrets.filter((one) => !isSecretOf(project, one)),
    'configuration value': valuesIn(texts),
    file: (service.files ?? []).map(({ file }) => file),
    service: joinedServices(service).filter((one) => !context.isOwnService(one)),
    image: images.filter((one) => context.isOthersImage(one)).map(repositoryOf),
    'image ID': images.filter((one) => /^(sha256:)?[0-9a-f]+$/.test(one)),
  };
  return Object.entries(claimed).flatMap(([kind, names]) => each(kind, names));
}

function siteClaims(
  site: Partial<ObjectOf<'site'>> & { name: string },
  context: ClaimContext,
): readonly Claim[] {
  const { name, aliases = [], service = '', tls = 'acme', forwardAuth } = site;
  const place = placeOfSite(name);
  const services = [service, parseAuthUrl(forwardAuth)?.service ?? service];
  const others = services.filter((one) => !context.isOwnService(one));
  return [
    // A path that an admin has set up does not give the project the rest of its domain.
    place.kind === 'tcp' ? ['port', String(place.port)] : ['domain', name],
    ...each('domain', aliases),
    ...each('service', others),
    ...each('certificate', ['acme', 'off'].includes(tls) ? [] : [tls]),
  ];
}
