/** The OpenID Connect issuer of an environment, which only admins change. */
import { z } from 'zod';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { signOnSecretPrefix } from '../../crdt/files/secrets.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { parseAs, type Parsed } from '../../crdt/shapes.ts';

export const oidcLevel = 9;

const issuerShape = z.object({
  url: z.string(),
  clientId: z.string(),
  /** Null for the standard scopes, and `groups` if the issuer has it. */
  scope: z.string().nullable(),
  groupsClaim: z.string(),
  /** Null for the first of `preferred_username`, `email` and `sub`. */
  nameClaim: z.string().nullable(),
  /** Certificates in PEM format that are trusted for the issuer, besides those of the system. */
  ca: z.string().nullable(),
});

export type Issuer = Parsed<typeof issuerShape>;

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    readonly oidcIssuer?: Issuer;
  }
}

export const clientSecretName = `${signOnSecretPrefix}client`;

export function issuerPut(issuer: Issuer | null): LeafPut {
  return { object: 'settings', pointer: '/oidc', value: issuer && JSON.stringify(issuer) };
}

export default defineSchema({
  settings: {
    level: oidcLevel,
    privileges: { '/oidc': 'chooses the issuer that may log people in' },
    read: (leaves) => {
      const oidcIssuer = parseAs(issuerShape, jsonOrNull(String(leaves.get('/oidc'))));
      return oidcIssuer === null ? {} : { oidcIssuer };
    },
  },
});
