/** Rents Droplets from DigitalOcean. Labels are stored as tags in the form NAME:VALUE. */
import { z } from 'zod';
import { cloudApi } from './http.ts';
import { type ProviderClient, type ProviderSettings, RejectedRequest } from './provider.ts';
import type { Timers } from '../../timers.ts';

const links = z.object({ pages: z.object({ next: z.string().optional() }).optional() }).optional();

const sizeSchema = z.object({
  slug: z.string(),
  vcpus: z.number(),
  memory: z.number(),
  disk: z.number(),
  price_hourly: z.number(),
  regions: z.array(z.string()),
});
const sizes = z
  .object({ links, sizes: z.array(sizeSchema) })
  .transform((page) => ({ items: page.sizes, hasMore: page.links?.pages?.next !== undefined }));

const dropletSchema = z.object({
  id: z.number(),
  name: z.string(),
  tags: z.array(z.string()),
  created_at: z.string(),
});
const droplets = z.object({ links, droplets: z.array(dropletSchema) }).transform((page) => ({
  items: page.droplets.map(({ id, name, tags, created_at: createdAt }) => ({
    id: String(id),
    name,
    labels: Object.fromEntries(
      tags.map((tag) => tag.split(':')).map(([key = '', value = '']) => [key, value]),
    ),
    createdAt,
  })),
  hasMore: page.links?.pages?.next !== undefined,
}));

export function digitalocean(
  { token, region = '', options }: ProviderSettings,
  timers: Timers,
  base = 'https://api.digitalocean.com/v2',
): ProviderClient {
  const api = cloudApi(base, token, timers);
  return {
    async size(size) {
      if (size.startsWith('gpu-'))
        throw new RejectedRequest(
          'GPU sizes are not supported, because they cannot be listed by tag',
        );
      const type = (await api.list('/sizes?per_page=200', sizes)).find(({ slug }) => slug === size);
      if (type === undefined) throw new RejectedRequest(`there is no size ${size}`);
      if (!type.regions.includes(region))
        throw new RejectedRequest(
          `${size} is available in ${type.regions.join(', ')}, but not in ${region}`,
        );
      return {
        cpu: type.vcpus,
        memoryBytes: type.memory * 2 ** 20,
        diskBytes: type.disk * 1e9,
        platform: 'linux/amd64',
        pricePerHour: type.price_hourly,
        currency: 'USD',
      };
    },
    list: (label) =>
      api.list(
        `/droplets?per_page=200&tag_name=${encodeURIComponent(label.replace('=', ':'))}`,
        droplets,
      ),
    create: ({ name, labels, size, userData }) =>
      api.send('POST', '/droplets', {
        image: 'debian-13-x64',
        ...options,
        name,
        // This option would create several machines.
        names: undefined,
        tags: [options['tags'] ?? [], Object.entries(labels).map((pair) => pair.join(':'))].flat(),
        size,
        region,
        user_data: userData,
      }),
    delete: (id) => api.send('DELETE', `/droplets/${encodeURIComponent(id)}`),
  };
}
