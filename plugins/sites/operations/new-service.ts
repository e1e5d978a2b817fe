/**
 * Builds the service for a site that is added with only an image. Defaults come from the image's metadata, and each can
 * be overridden.
 */
import { labelPattern } from '../../../crdt/file/field-reader.ts';
import { balancerRole } from '../schema/resolve.ts';
import { placeOfSite } from '../../../crdt/addresses/site-name.ts';
import type commands from '../commands.ts';
import type { ImageHints } from '../../container-runtime.ts';
import { ClusterError, asClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import { firstRoleName } from '../../../daemon/operations/hosts/first-role.ts';
import { pushImage } from '../../../daemon/operations/images/image.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { versionsOf } from '../../../crdt/stored-images.ts';

type Given = ParamsOf<(typeof commands)['site add']>;
type ServiceOptions = Partial<Given> & { readonly image: string };

export interface NewService {
  /** The service's fields as they would appear in a file. */
  readonly fields: Readonly<Record<string, unknown>>;
  /** Explains the chosen port, such as 'port 8080 (the only one that the image exposes)'. */
  readonly portWords: string;
  /** Explains the placement, such as 'one per host, role web'. */
  readonly placeWords: string;
}

/** Ports that usually serve HTTP, used to choose when an image exposes several. */
const usualPorts = [80, 8080, 8000, 3000];

export async function newService(
  context: OperationContext,
  options: ServiceOptions,
): Promise<NewService> {
  const hints = await hintsOf(context, options);
  const { labels, volumes } = hints;
  const { port, why } = portOf(options, hints);
  const role = options.role ?? roleOf(nodeOf(context), labels['trellis.role']);
  const health = options.health ?? labels['trellis.health'];
  // Run a single instance if the image has volumes, because instances on different hosts would each have separate data.
  const count = options.count ?? (volumes.length > 0 ? 1 : null);
  const forData =
    options.count === undefined ? `, because the image stores data in ${volumes[0]}` : '';
  return {
    fields: {
      role,
      image: options.image,
      count: count ?? { perHost: 1 },
      ports: [{ name: 'http', container: port }],
      ...(health === undefined ? {} : { health: { http: health } }),
      ...(options.environment === undefined ? {} : { env: options.environment }),
    },
    portWords: `port ${port}${why}`,
    placeWords: `${count === null ? 'one per host' : `${count} in total${forData}`}, role ${role}`,
  };
}

/** Reads an image's ports, volumes and labels. An image that no host has is pulled only if no port was given. */
async function hintsOf(
  context: OperationContext,
  { image, port }: ServiceOptions,
): Promise<ImageHints> {
  const [held] = versionsOf(image, nodeOf(context).envView().images);
  const bare = { ports: held?.ports ?? [], volumes: [], labels: {} };
  try {
    const local = (await context.runtime?.imageHints(image)) ?? null;
    if (local !== null || held !== undefined || port !== undefined) return local ?? bare;
    context.progress(`pulling ${image} to read its metadata`);
    await pushImage(context, image, { mayPull: true });
    return (await context.runtime?.imageHints(image)) ?? bare;
  } catch (error) {
    if (asClusterError(error).code !== 'ENGINE_UNREACHABLE') throw error;
    return bare;
  }
}

function portOf(
  { port, image }: ServiceOptions,
  { ports, labels }: ImageHints,
): { port: number; why: string } {
  const declared = port ?? labels['trellis.port'];
  if (declared !== undefined && /^\d{1,5}$/.test(declared))
    return { port: Number(declared), why: port === undefined ? ' (from an image label)' : '' };
  const tcp = ports.filter((one) => one.endsWith('/tcp')).map((one) => Number.parseInt(one, 10));
  const usual = usualPorts.filter((one) => tcp.includes(one));
  if (port === undefined && tcp.length === 1)
    return { port: tcp[0]!, why: ' (the only one that the image exposes)' };
  if (port === undefined && usual.length === 1)
    return { port: usual[0]!, why: ` (the image exposes ${tcp.join(', ')})` };
  const has =
    port !== undefined
      ? `${port} is not a number`
      : `${image} exposes ${tcp.length === 0 ? 'no ports' : `ports ${tcp.join(', ')}`}`;
  throw usage(`${has}: use --port to specify the port that the container listens on`);
}

function roleOf(node: NodeApi, preferred: string | undefined): string {
  const all = [...new Set(envMembers(node).flatMap(({ roles }) => roles))].toSorted();
  if (all.length === 0 && node.envView().roles.size === 0) return firstRoleName;
  const others = all.filter((role) => role !== balancerRole);
  const only = others.length === 1 ? others[0] : all.length === 1 ? all[0] : undefined;
  const role = [preferred, 'web', firstRoleName].find((one) => all.includes(one ?? '')) ?? only;
  if (role !== undefined) return role;
  const reason =
    all.length === 0
      ? 'no host has a role: assign one with `trellis role add web`'
      : `use --role to choose the hosts that run the service: ${all.join(', ')}`;
  throw usage(reason);
}

/**
 * Derives a service name from a site name: 'shop' for shop.example.com and 'api' for example.com/api. If that is taken,
 * it uses the full site name.
 */
export function serviceNameFor(site: string, isTaken: (name: string) => boolean): string {
  const place = placeOfSite(site);
  const dashed = (text: string): string =>
    text
      .toLowerCase()
      .replaceAll(/[^a-z0-9]+/g, '-')
      .slice(0, 63)
      .replaceAll(/^-|-$/g, '');
  const names =
    place.kind === 'tcp'
      ? [`port-${place.port}`]
      : [
          place.path === '' ? place.domain.replace(/^(www|\*)\./, '').split('.')[0]! : place.path,
          site,
          `site-${site}`,
        ].map(dashed);
  const name = names.find((one) => labelPattern.test(one) && /^[a-z]/.test(one) && !isTaken(one));
  if (name !== undefined) return name;
  throw usage("use --service to name the site's new service");
}

export function usage(reason: string): ClusterError {
  return new ClusterError('USAGE', { reason, command: 'site add' });
}
