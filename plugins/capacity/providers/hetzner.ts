/** Rents servers from Hetzner Cloud. */
import { z } from 'zod';
import { cloudApi } from './http.ts';
import {
  type ProviderClient,
  type ProviderSettings,
  RejectedRequest,
  machineSchema,
} from './provider.ts';
import type { Timers } from '../../timers.ts';

const types = z.object({
  server_types: z.array(
    z.object({
      cores: z.number(),
      memory: z.number(),
      disk: z.number(),
      architecture: z.string(),
      prices: z.array(
        z.object({ location: z.string(), price_hourly: z.object({ gross: z.coerce.number() }) }),
      ),
    }),
  ),
});

const servers = z
  .object({
    servers: z.array(machineSchema.omit({ createdAt: true }).extend({ created: z.string() })),
    meta: z.object({ pagination: z.object({ next_page: z.number().nullable() }) }),
  })
  .transform((page) => ({
    items: page.servers.map(({ created, ...server }) => ({ ...server, createdAt: created })),
    hasMore: page.meta.pagination.next_page !== null,
  }));

export function hetzner(
  { token, region, options }: ProviderSettings,
  timers: Timers,
  base = 'https://api.hetzner.cloud/v1',
): ProviderClient {
  const api = cloudApi(base, token, timers);
  return {
    async size(size) {
      const [type] = (await api.get(`/server_types?name=${encodeURIComponent(size)}`, types))
        .server_types;
      if (type === undefined) throw new RejectedRequest(`there is no size ${size}`);
      const price = type.prices.find(({ location }) => location === region);
      if (price === undefined)
        throw new RejectedRequest(
          `${size} is available in ${type.prices.map(({ location }) => location).join(', ')}, but not in ${region}`,
        );
      const { pricing } = await api.get(
        '/pricing',
        z.object({ pricing: z.object({ currency: z.string() }) }),
      );
      return {
        cpu: type.cores,
        memoryBytes: type.memory * 2 ** 30,
        diskBytes: type.disk * 1e9,
        platform: type.architecture === 'arm' ? 'linux/arm64' : 'linux/amd64',
        pricePerHour: price.price_hourly.gross,
        currency: pricing.currency,
      };
    },
    list: (label) =>
      api.list(`/servers?per_page=50&label_selector=${encodeURIComponent(label)}`, servers),
    create: ({ name, labels, size, userData }) =>
      api.send('POST', '/servers', {
        image: 'debian-13',
        ...options,
        name,
        labels: { ...(options['labels'] as object), ...labels },
        server_type: size,
        location: region,
        user_data: userData,
      }),
    delete: (id) => api.send('DELETE', `/servers/${encodeURIComponent(id)}`),
  };
}
