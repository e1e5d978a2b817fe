/** Reads tags and manifests from image registries. It uses curl, which knows the host's proxy and certificates. */
import { existsSync } from 'node:fs';
import { imageWithoutTag } from '../../crdt/containers/image-name.ts';
import { dockerHub, registryOf, registrySecretNames } from '../../crdt/containers/registries.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import type { RegistryAccess } from '../container-runtime.ts';
import { KeyedQueue } from '../docker/queues.ts';
import { requireProgram } from '../shared/installation.ts';
import { runTool } from '../../daemon/system/tools.ts';
import { isVersion, tagOf } from './versions.ts';
import { isoTime } from '../../daemon/base/format-time.ts';

const manifestTypes = [
  'oci.image.index.v1',
  'oci.image.manifest.v1',
  'docker.distribution.manifest.list.v2',
  'docker.distribution.manifest.v2',
].map((type) => `application/vnd.${type}+json`);
/** Registries list tags in no common order, so all pages are read. Some images have 200,000 tags, and some pages only 100. */
const [pagesMax, listMsMax] = [2_500, 300_000];
/** Limits a list's responses, and the version tags of one list and of all remembered lists. */
const [listCharsMax, versionsMax] = [32 << 20, 250_000];
const headCharsMax = 64 << 10;
/** A list with more pages is remembered. */
const [shortListPagesMax, longListKeptMs] = [50, 12 * 3_600_000];
const limitedMsDefault = 3_600_000;
/** Docker Hub counts a downloaded manifest as a pull. This many are left to deployments. */
const pullsReserved = 10;

interface Reply {
  readonly status: number;
  readonly body: string;
  header(name: string): string | undefined;
}

interface Manifest {
  readonly config?: { readonly digest: string };
  readonly manifests?: readonly {
    readonly digest: string;
    readonly platform?: { os: string; architecture: string };
  }[];
}

export class RegistryMemory {
  /** Each registry is asked about one image at a time. */
  readonly turns = new KeyedQueue();
  /** The wall-clock time until which each registry is left alone, and the reason. */
  readonly blocked = new Map<string, { readonly untilMs: number; readonly reason: string }>();
  /** The last digest of each image name, with the ID of its image. */
  readonly ids = new Map<string, readonly [digest: string, id: string]>();
  /** The version tags of each repository with a long list, or null if it is too long to read. */
  readonly longLists = new Map<
    string,
    { readonly untilMs: number; readonly tags: readonly string[] | null }
  >();

  /** Forgets the oldest lists if there are too many tags in all. */
  remember(repository: string, untilMs: number, tags: readonly string[] | null): void {
    this.longLists.delete(repository);
    this.longLists.set(repository, { untilMs, tags });
    let count = 0;
    for (const [name, list] of [...this.longLists].toReversed())
      if ((count += list.tags?.length ?? 1) > versionsMax) this.longLists.delete(name);
  }
}

interface Options extends RegistryAccess, Pick<OperationContext, 'clock' | 'signal'> {
  readonly memory: RegistryMemory;
}

export class RegistryClient {
  readonly #image: string;
  readonly #registry: string;
  readonly #options: Options;
  readonly #base: URL;
  #authorization: string | null = null;
  #pullsLeft = Infinity;

  constructor(image: string, options: Options) {
    [this.#image, this.#registry, this.#options] = [image, registryOf(image), options];
    const name = imageWithoutTag(image).replace(`${this.#registry}/`, '');
    const isHub = [dockerHub, 'index.docker.io'].includes(this.#registry);
    const path = isHub && !name.includes('/') ? `library/${name}` : name;
    this.#base = new URL(`https://${isHub ? 'registry-1.docker.io' : this.#registry}/v2/${path}/`);
  }

  /** Returns the digest that the tag points to. Registries do not count this as a pull. */
  async digest(): Promise<string> {
    const reply = await this.#request(`manifests/${tagOf(this.#image)}`, true);
    const digest = reply.header('docker-content-digest') ?? '';
    this.#pullsLeft = Number.parseInt(reply.header('ratelimit-remaining') ?? '');
    if (reply.status === 404) throw new Error(`${this.#registry} does not have this image`);
    if (!/^sha256:[0-9a-f]{64}$/.test(digest))
      throw new Error(`${this.#registry} reports no digest`);
    return digest;
  }

  /** Returns the ID of one platform's image, which stays the same if only other platforms were rebuilt. */
  async imageId(digest: string, platform: string): Promise<string> {
    const { ids } = this.#options.memory;
    const [known, id = ''] = ids.get(this.#image) ?? [];
    if (known === digest) return id;
    if (this.#pullsLeft <= pullsReserved)
      throw new Error(`the rate limit of ${this.#registry} is almost used up`);
    const read = async (name: string) =>
      (jsonOrNull((await this.#request(`manifests/${name}`)).body) ?? {}) as Manifest;
    const top = await read(digest);
    const own = top.manifests?.find((one) =>
      `${platform}/`.startsWith(`${one.platform?.os}/${one.platform?.architecture}/`),
    );
    const { config } = own === undefined ? top : await read(own.digest);
    if (typeof config?.digest !== 'string' || config.digest.length > 200)
      throw new Error(`the tag has no image for ${platform}`);
    ids.set(this.#image, [digest, config.digest]);
    return config.digest;
  }

  async hasImage(id: string): Promise<boolean> {
    return (await this.#request(`blobs/${id}`, true)).status !== 404;
  }

  /** Returns the tags that are versions. */
  async tags(): Promise<readonly string[]> {
    const { memory, clock } = this.#options;
    const known = memory.longLists.get(imageWithoutTag(this.#image));
    const tags = known && known.untilMs > clock.wallMs() ? known.tags : await this.#listTags();
    if (tags === null) throw new Error('the image has too many tags to look for newer versions');
    return tags;
  }

  async #listTags(): Promise<readonly string[] | null> {
    const { memory, clock } = this.#options;
    const endMs = clock.monotonicMs() + listMsMax;
    const versions: string[] = [];
    let [pages, chars] = [0, 0];
    let query: string | undefined = 'n=1000';
    const fits = (): boolean => chars <= listCharsMax && versions.length <= versionsMax;
    while (query !== undefined && pages < pagesMax && fits() && clock.monotonicMs() < endMs) {
      const reply: Reply = await this.#request(`tags/list?${query}`);
      [pages, chars] = [pages + 1, chars + reply.body.length];
      for (const tag of [(jsonOrNull(reply.body) as { tags?: unknown } | null)?.tags].flat())
        if (fits() && typeof tag === 'string' && isVersion(tag)) versions.push(tag);
      query = /<[^<>?]*\?([^<>]*)>; *rel="next"/.exec(reply.header('link') ?? '')?.[1];
    }
    const tags = query === undefined && fits() ? versions : null;
    if (pages > shortListPagesMax || !fits())
      memory.remember(imageWithoutTag(this.#image), clock.wallMs() + longListKeptMs, tags);
    return tags;
  }

  /** Throws for every error status except 404. */
  async #request(path: string, isHead = false): Promise<Reply> {
    const { memory, clock, isInsecure } = this.#options;
    const block = (ms: number, reason: string): Error => {
      memory.blocked.set(this.#registry, { untilMs: clock.wallMs() + ms, reason });
      return new Error(reason);
    };
    const { untilMs = 0, reason } = memory.blocked.get(this.#registry) ?? {};
    if (untilMs > clock.wallMs()) throw new Error(reason);
    const send = (): Promise<Reply> =>
      this.#curl(this.#base.href + path, this.#authorization, isHead);
    let reply = await send();
    if (reply.status === 0 && isInsecure && this.#base.protocol === 'https:') {
      this.#base.protocol = 'http:';
      reply = await send();
    }
    if (reply.status === 401) {
      this.#authorization = await this.#authorize(reply.header('www-authenticate') ?? '');
      reply = await send();
    }
    const { status } = reply;
    // Otherwise each of its images would wait for the timeout.
    if (status === 0) throw block(2_000, `cannot reach ${this.#registry}: ${reply.body}`);
    if (status === 429) {
      const ms = Math.min(
        86_400_000,
        Number(reply.header('retry-after')) * 1_000 || limitedMsDefault,
      );
      throw block(ms, `${this.#registry} limits requests until ${isoTime(clock.wallMs() + ms)}`);
    }
    if (status === 401 || status === 403)
      throw new Error(
        `the image is private or unknown; store USER:PASSWORD with \`trellis secret put ${registrySecretNames(this.#image)[0]}\``,
      );
    if (status >= 400 && status !== 404)
      throw new Error(`${this.#registry} responds with status ${status}`);
    return reply;
  }

  async #authorize(challenge: string): Promise<string | null> {
    const { login } = this.#options;
    const basic = login && `Basic ${Buffer.from(login).toString('base64')}`;
    const fields = new Map(
      [...challenge.matchAll(/\b(realm|service|scope)="([^"]*)"/g)].map(([, key, value = '']) => [
        key,
        value,
      ]),
    );
    const url = /^bearer /i.test(challenge) ? URL.parse(fields.get('realm') ?? '') : null;
    if (url === null) return basic;
    for (const key of ['service', 'scope'])
      if (fields.has(key)) url.searchParams.set(key, fields.get(key)!);
    const reply = await this.#curl(url.href, basic, false);
    const body = jsonOrNull(reply.body) as Record<string, unknown> | null;
    const token = body?.['token'] ?? body?.['access_token'];
    return typeof token === 'string' && token.length <= headCharsMax && /^\S+$/.test(token)
      ? `Bearer ${token}`
      : null;
  }

  /** The status is 0 if there is no response, and the body then has the reason. */
  async #curl(url: string, authorization: string | null, isHead: boolean): Promise<Reply> {
    const { isInsecure, signal } = this.#options;
    const authority = `/etc/docker/certs.d/${this.#registry}/ca.crt`;
    const args = [
      ...'-q --silent --show-error --globoff --include --location --max-redirs 5 --connect-timeout 5 --header @-'.split(
        ' ',
      ),
      ...(isInsecure ? ['--insecure', '--proto', '=https,http'] : ['--proto', '=https']),
      ...(existsSync(authority) ? ['--cacert', authority] : []),
      ...(isHead ? ['--head'] : []),
    ];
    const input = `Accept: ${manifestTypes.join(', ')}, application/json\n${authorization ? `Authorization: ${authorization}` : ''}`;
    await requireProgram({ program: 'curl', purpose: 'check images for updates' });
    const { code, stdout, stderr } = await runTool('curl', [...args, '--url', url], {
      input,
      signal,
      charsMax: 8 << 20,
    });
    return code === 0
      ? parseReply(stdout)
      : noReply(stderr.split('\n')[0]!.replace(/^curl: \(\d+\) /, ''));
  }
}

function noReply(reason: string): Reply {
  return { status: 0, body: reason, header: () => undefined };
}

/** Proxies and redirects add headers of their own, so the last ones count. */
function parseReply(output: string): Reply {
  let [start, end] = [0, 0];
  while (output.startsWith('HTTP/', end)) {
    [start, end] = [end, output.indexOf('\r\n\r\n', end) + 4];
    if (end < start + 4 || end > headCharsMax)
      return noReply(`the headers of its response are invalid or exceed ${headCharsMax >> 10} KiB`);
  }
  const head = output.slice(start, end);
  return {
    status: Number(head.split(' ')[1] ?? 0),
    body: output.slice(end),
    header: (name) => new RegExp(`^${name}: *(.*)`, 'im').exec(head)?.[1],
  };
}
